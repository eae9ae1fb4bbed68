package e2e

import (
	"net"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// The units of Redis's own packages have Type=notify, and pass no --supervised. systemd stops a
// server that has not reported its start after 90 s. The test listens in place of systemd.
func TestShippedMasterNotifiesSystemd(t *testing.T) {
	socket := socketPath(t)
	systemd, err := net.ListenPacket("unixgram", socket)
	noError(t, err)
	t.Cleanup(func() { _ = systemd.Close() })
	file, _ := installMasterConfig(t, "secret")
	master, err := harness.Start("redis-server", []string{file}, "NOTIFY_SOCKET="+socket)
	noError(t, err)
	t.Cleanup(master.Kill)

	noError(t, systemd.SetReadDeadline(time.Now().Add(soon)))
	for message := make([]byte, 4096); ; {
		n, _, err := systemd.ReadFrom(message)
		if strings.Contains(string(message[:n]), "READY=1") {
			return
		}
		if strings.Contains(master.Log(), "without libsystemd") {
			missing(t, "a redis-server with systemd support")
		}
		if err != nil {
			t.Fatalf("got %v, want READY=1\n%s", err, master.Log())
		}
	}
}
