package e2e

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// waitReleased waits until the masters keep nothing of released locks, except the records of those
// that the register has adopted. Any lock can be adopted while a master is silent, and its record
// must outlive the release: see "Record expiry" in redlock/register/README.md.
func (m masters) waitReleased(t *testing.T, p *harness.Proxy) {
	t.Helper()
	eventually(t, soon, func() error { return m.checkReleased(t, p) })
}

// checkReleased reads the masters before it asks the proxy, whose reads could repair them.
func (m masters) checkReleased(t *testing.T, p *harness.Proxy) error {
	t.Helper()
	for _, r := range m {
		for _, key := range keysOf(t, r, 0) {
			if err := m.checkRecord(t, r, key); err != nil {
				return fmt.Errorf("master %s holds %q: %w", r.Addr(), key, err)
			}
		}
	}
	if held := do(t, p.Addr, "KEYS", "*"); held != "[]" {
		return fmt.Errorf("the proxy lists %s", held)
	}
	return nil
}

// checkRecord checks that a key on master r is a register record without a copy of a string lock,
// that it expires in time, and that no master has accepted another value.
func (m masters) checkRecord(t *testing.T, r *harness.Redis, key string) error {
	t.Helper()
	longest := number(t, lockTTL) + 60_000
	if strings.Contains(key, "{") {
		longest += longest / 4
	}
	if do(t, r.Addr(), "HEXISTS", key, "promised") != ":1" {
		return fmt.Errorf("it is not a record: its type is %s", do(t, r.Addr(), "TYPE", key))
	}
	if token := do(t, r.Addr(), "HGET", key, "copy"); token != "$-1" {
		return fmt.Errorf("it has a frozen copy of the lock %s", token)
	}
	if ttl := pttl(t, r, 0, key); ttl == -1 || ttl > longest {
		return fmt.Errorf("its PTTL is %d, want an expiry within %d ms", ttl, longest)
	}
	ballot := do(t, r.Addr(), "HGET", key, "accepted")
	for _, other := range m {
		if got := do(t, other.Addr(), "HGET", key, "accepted"); got != ballot {
			return fmt.Errorf("it has accepted ballot %s, but %s has accepted %s", ballot, other.Addr(), got)
		}
	}
	return nil
}

func TestAnAdoptedLockLeavesOnlyAnExpiringRecord(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	for _, key := range []string{"plain", "{tagged}:lock"} {
		expect(t, c, "+OK", acquire(key, "first", lockTTL)...)
		waitHeld(t, m, key, "first")
		expect(t, c, "+OK", "SET", key, "second", "XX", "PX", lockTTL)
		eventually(t, soon, func() error {
			if err := m.checkReleased(t, p); err == nil || !strings.Contains(err.Error(), "the proxy lists") {
				return fmt.Errorf("got %v while %s is held, want only the proxy to show it", err, key)
			}
			return nil
		})
		expect(t, c, ":1", release(key, "second")...)
		m.waitReleased(t, p)
		for _, r := range m {
			expect(t, dial(t, r.Addr()), ":1", "HEXISTS", key, "promised")
		}
	}
}
