package vm

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// monitor controls QEMU through its machine protocol, QMP.
type monitor struct {
	conn    net.Conn
	replies *json.Decoder
}

// dialMonitor waits for the Unix socket of QEMU's option -qmp.
func dialMonitor(t *testing.T, path string) *monitor {
	t.Helper()
	var conn net.Conn
	must(t, harness.Eventually(time.Minute, func() (err error) {
		conn, err = net.Dial("unix", path)
		return err
	}))
	t.Cleanup(func() { _ = conn.Close() })
	m := &monitor{conn, json.NewDecoder(conn)}
	m.execute(t, "qmp_capabilities", struct{}{})
	return m
}

// execute returns the result of a command.
func (m *monitor) execute(t *testing.T, command string, arguments any) any {
	t.Helper()
	must(t, m.conn.SetDeadline(time.Now().Add(time.Minute)))
	must(t, json.NewEncoder(m.conn).Encode(map[string]any{"execute": command, "arguments": arguments}))
	for { // the greeting and events have neither field
		var message struct{ Return, Error any }
		must(t, m.replies.Decode(&message))
		if message.Error != nil {
			t.Fatalf("%s: %v", command, message.Error)
		}
		if message.Return != nil {
			return message.Return
		}
	}
}

// pause stops the guest's processors and clocks.
func (m *monitor) pause(t *testing.T) { m.execute(t, "stop", struct{}{}) }

func (m *monitor) resume(t *testing.T) { m.execute(t, "cont", struct{}{}) }

// forwardedAddr returns the host's address that leads to a port of the guest.
func (m *monitor) forwardedAddr(t *testing.T, guestPort int) string {
	t.Helper()
	table := fmt.Sprint(m.execute(t, "human-monitor-command", map[string]string{"command-line": "info usernet"}))
	row := regexp.MustCompile(fmt.Sprintf(`TCP\[HOST_FORWARD\] +\d+ +(\S+) +(\d+) +\S+ +%d `, guestPort)).FindStringSubmatch(table)
	if row == nil {
		t.Fatalf("port %d is not forwarded:\n%s", guestPort, table)
	}
	return net.JoinHostPort(row[1], row[2])
}
