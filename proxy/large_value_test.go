package proxy

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters"
)

func TestNoQuorumNamesALargeValue(t *testing.T) {
	t.Parallel()
	server := realredis.Run(t)
	addr, _ := twoProxies(t, []masters.Addr{{Address: server.Addr}})
	large := strings.Repeat("x", 512<<10)
	if got := talk(t, addr).say("SET works " + large + " NX PX 600000"); got != "+OK\r\n" {
		t.Fatalf("with a healthy master: got %q, want OK", got)
	}

	server.Kill()
	hint := fmt.Sprintf("; the command has a value of 0.5 MiB, which the masters must process within --op-timeout (%v)\r\n", opTimeout)
	for name, test := range testenv.Sorted(map[string]struct {
		lines  []string
		hinted bool
	}{
		"acquire":     {[]string{"SET k " + large + " NX PX 9000"}, true},
		"register":    {[]string{"HSET h field " + large}, true},
		"transaction": {[]string{"MULTI", "HSET h field " + large, "EXEC"}, true},
		"small value": {[]string{"SET k token NX PX 9000"}, false},
	}) {
		c, got := talk(t, addr), ""
		for _, line := range test.lines {
			c.send(line)
			got = c.read()
		}
		if !strings.HasPrefix(got, "-NOQUORUM ") || strings.HasSuffix(got, hint) != test.hinted {
			t.Errorf("%s: got %q, want NOQUORUM; with the size: %v", name, got, test.hinted)
		}
	}
}
