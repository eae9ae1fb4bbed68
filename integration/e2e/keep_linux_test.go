package e2e

import (
	"fmt"
	"net"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

// TestAMachineThatVanishesKeepsNoLock, though it closes nothing, and --tcp-keepalive asks
// nobody.
func TestAMachineThatVanishesKeepsNoLock(t *testing.T) {
	tier.Set(t, tier.Timing) // must renew a lease of 3 s
	if !inOwnNetwork(t) {
		return
	}
	p := startProxy(t, startMasters(t, 3), "--tcp-keepalive", "0")
	holder, other := dial(t, p.Addr), dial(t, p.Addr)
	expect(t, holder, "+OK", acquire("lock", "holder", lockTTL)...)
	holder.Queue("REDLOCK", "KEEP", "lock", "holder", "3000")
	if err := holder.Flush(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(4 * time.Second)
	expect(t, other, "$-1", acquire("lock", "other", lockTTL)...)
	firewall(t, fmt.Sprintf("-A INPUT -p tcp --sport %d -j DROP", holder.LocalAddr().(*net.TCPAddr).Port))
	began := time.Now()
	eventually(t, time.Minute, func() error {
		if got, err := other.Do(acquire("lock", "other", lockTTL)...); err != nil || got != "+OK" {
			return fmt.Errorf("got %s, %v", got, err)
		}
		return nil
	})
	if n, err := p.Metric("redlock_proxy_locks_kept"); err != nil || n != 0 {
		t.Errorf("%v locks are kept, %v; want none", n, err)
	}
	t.Logf("the lock of a lease of 3s was free after %v", time.Since(began))
}
