package e2e

import (
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// TestALockIsNotGivenBehindAMove by a proxy that has slept through it, or whose command the
// old Redis executes when the lock is on the masters.
func TestALockIsNotGivenBehindAMove(t *testing.T) {
	m, old := startMasters(t, 3), startBackend(t)
	link, err := harness.StartRelay(old.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	p := startProxy(t, m, "--data", "redis://"+old.Addr(), "--lock-keys", "lock:*")
	late := startProxy(t, m, "--data", "redis://"+link.Addr(), "--lock-keys", "lock:*")
	for _, hinder := range []struct {
		prepare, begin, end func()
	}{
		// Only the reversal of a move goes to the masters without a proxy's answer.
		{func() { leaveUnfinished(t, m, old, "DATA") }, func() {
			if !late.FreezeIdle() {
				t.Fatal("the proxy is never idle")
			}
		}, late.Thaw},
		{func() { eventually(t, soon, func() error { return moved(t, p.Addr, "DATA") }) }, func() { link.Delay(4 * time.Second) }, func() {}},
	} {
		hinder.prepare()
		c := dial(t, late.Addr)
		expect(t, c, "+OK", acquire("lock:a", "before", lockTTL)...)
		expect(t, c, ":1", release("lock:a", "before")...)
		hinder.begin()
		c.Queue(acquire("lock:a", "late", lockTTL)...)
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		eventually(t, soon, func() error { return moved(t, p.Addr, "MASTERS") })
		expect(t, dial(t, p.Addr), "+OK", acquire("lock:a", "mine", lockTTL)...)
		hinder.end()
		reply, err := c.Read()
		t.Logf("the late client reads %q, %v", reply, err)
		if err == nil && reply != "$-1" {
			t.Errorf("want nil or the end of the connection")
		}
		expect(t, dial(t, p.Addr), ":1", release("lock:a", "mine")...)
		do(t, old.Addr(), "DEL", "lock:a") // which nobody has
	}
}
