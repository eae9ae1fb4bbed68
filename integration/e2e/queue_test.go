package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// TestAProxyThatDiesHoldsUpNobody who waits in line behind one of its clients. An
// unchanged client waits at another one.
func TestAProxyThatDiesHoldsUpNobody(t *testing.T) {
	m := startMasters(t, 3)
	doomed, p := startProxy(t, m), startProxy(t, m, "--wait", "queue:*=1h")
	holder, first, second := dial(t, p.Addr), dial(t, doomed.Addr), dial(t, p.Addr)
	expect(t, holder, "+OK", "SET", "queue:mail", "a", "NX", "PX", "600000")
	getInLine(t, doomed, first, "REDLOCK", "LOCK", "queue:mail", "b", "600000", "WAIT", "3600000")
	getInLine(t, p, second, "SET", "queue:mail", "c", "NX", "PX", "600000")
	if locks := redisCLI(t, p.Addr, "REDLOCK LOCKS\n"); !strings.Contains(locks, " 1, ") {
		t.Errorf("REDLOCK LOCKS shows nobody who waits:\n%s", locks)
	}
	doomed.Kill()
	expect(t, holder, ":1", "DELEX", "queue:mail", "IFEQ", "a")
	if got, err := second.Read(); got != "+OK" {
		t.Errorf("got %s, %v, want the lock", got, err)
	}
}

// getInLine sends an acquire, and waits until it is in line at its proxy.
func getInLine(t *testing.T, p *harness.Proxy, c *harness.Conn, args ...string) {
	t.Helper()
	c.Queue(args...)
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	eventually(t, time.Minute, func() error {
		_, metrics, err := p.Get("/metrics")
		if err == nil && !strings.Contains(metrics, "\nredlock_proxy_queue_length 1\n") {
			err = fmt.Errorf("nobody is in line")
		}
		return err
	})
}
