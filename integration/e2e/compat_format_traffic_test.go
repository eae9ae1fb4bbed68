package e2e

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// TestFormatUpgradeUnderTraffic lets a proxy join two of the last release, which have begun to upgrade
// a quorum in format 3. Clients of all three get no error. The last release then serves alone.
func TestFormatUpgradeUnderTraffic(t *testing.T) {
	t.Parallel()
	m, stored := startMasters(t, 3), inventory{kinds: format3State()}
	writer := bootstrapFormat3(t, harness.DualFormatRelease, m)
	stored.store(t, writer)
	writer.Kill()
	f := startFleetOn(t, m, releasedBinary(t, harness.LastRelease))
	traffic := new(registerTraffic)
	stopOld := traffic.start(t, f.proxies[:]...)

	p := startReady(t, binary, m)
	stopNew := traffic.start(t, p)
	f.book.set(1, p.Addr)
	f.underLoad(t, func() {
		awaitReplyParts(t, p, "REDLOCK STATUS", "Locks work", "The upgrade to record format 4 is in progress.", "overwrites and consensus keys wait")
		says(t, p, "upgrading to record format 4", "overwrites and consensus keys wait", "pause=10s")
		noError(t, p.WaitReady(soon))
		stored.verify(t, p) // waits for the end of the pause
		wantReplyWith(t, p, "The masters already use record format 4.", "REDLOCK", "UPGRADE", "FORCE")
		wantReplyWith(t, p, "-ERR syntax error: REDLOCK UPGRADE [FORCE]", "REDLOCK", "UPGRADE", "NOW")
		traffic.awaitProgress(t)
	})
	stopNew()
	stopGracefully(t, p)

	traffic.awaitProgress(t)
	stopOld()
	for _, old := range f.proxies {
		waitUpgrade(t, old, "done")
		stopGracefully(t, old)
	}
	restarted := startReady(t, releasedBinary(t, harness.LastRelease), m)
	expect(t, dial(t, restarted.Addr), fmt.Sprintf(`"%d"`, traffic.increments.Load()), "GET", trafficCounter)
	stored.verify(t, restarted)
	stored.removeLast(t, restarted)
}

const trafficCounter, trafficLock = "{traffic}count", "{traffic}lock"

// registerTraffic is clients that increment one counter, and compete for one hash lock.
type registerTraffic struct {
	increments, grants atomic.Int64
	holder             sync.Mutex // locked by the client that has the hash lock
}

// start gives each proxy a client. They work until stop is called, or the test ends.
func (r *registerTraffic) start(t *testing.T, proxies ...*harness.Proxy) (stop func()) {
	var stopped atomic.Bool
	var clients sync.WaitGroup
	for _, p := range proxies {
		c := dial(t, p.Addr)
		clients.Go(func() {
			for !stopped.Load() {
				if err := r.cycle(c, p.Addr); err != nil {
					t.Errorf("client of %s: %v", p.Addr, err)
					return
				}
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		clients.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// cycle tries the lock once, and increments the counter whether or not it holds the lock.
func (r *registerTraffic) cycle(c *harness.Conn, owner string) error {
	switch reply, err := c.Do(expandStep([]string{"hash-acquire", trafficLock, owner})...); {
	case reply == ":0":
		return r.increment(c)
	case reply != ":1":
		return fmt.Errorf("acquire: got %s, %v", reply, err)
	case !r.holder.TryLock():
		return fmt.Errorf("%s has two holders", trafficLock)
	}
	r.grants.Add(1)
	err := r.increment(c)
	r.holder.Unlock()
	if reply, err := c.Do(expandStep([]string{"hash-release", trafficLock, owner})...); reply != ":1" {
		return fmt.Errorf("release: got %s, %v", reply, err)
	}
	return err
}

func (r *registerTraffic) increment(c *harness.Conn) error {
	if reply, err := c.Do("INCR", trafficCounter); !strings.HasPrefix(reply, ":") {
		return fmt.Errorf("INCR: got %s, %v", reply, err)
	}
	r.increments.Add(1)
	return nil
}

// awaitProgress waits for further grants of the lock.
func (r *registerTraffic) awaitProgress(t *testing.T) {
	t.Helper()
	want := r.grants.Load() + 20
	eventually(t, soon, func() error { return errorUnless(r.grants.Load() >= want, "the hash lock is not granted") })
}
