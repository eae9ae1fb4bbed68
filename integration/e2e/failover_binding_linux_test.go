package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// stringLocks returns the forms of a string lock by key. The keys that begin with "consensus:" are in the register.
func stringLocks() map[string]reusedLock {
	locks := map[string]reusedLock{}
	for _, form := range []string{"token", "del"} {
		locks["redlock:"+form], locks["consensus:"+form] = reusedLocks[form], reusedLocks[form]
	}
	return locks
}

func startTwoProxiesWithConsensusKeys(t *testing.T) (paused, other *harness.Proxy) {
	t.Helper()
	m := startMasters(t, 3)
	return startProxy(t, m, "--consensus-keys", "consensus:*"), startProxy(t, m, "--consensus-keys", "consensus:*")
}

func wantRefusedRelease(t *testing.T, key string, c *harness.Conn) {
	t.Helper()
	if got, err := c.Read(); !strings.HasPrefix(got, "-UNAVAILABLE NOQUORUM") {
		t.Errorf("the release of %s: got %q, %v; want NOQUORUM", key, got, err)
	}
}

// Each release arrives after the next grant, so its date does not show that it is late.
func TestReplacedProxyReleasesOnlyTheGrantOfItsConnection(t *testing.T) {
	t.Parallel()
	paused, other := startTwoProxiesWithConsensusKeys(t)
	next, clients := dial(t, other.Addr), map[string]*harness.Conn{}
	for key, lock := range stringLocks() {
		clients[key] = dial(t, paused.Addr)
		expect(t, clients[key], lock.granted, lock.acquire(key, "me")...)
	}

	suspendProxy(t, paused)
	serveInPlace(t, other)
	for key, lock := range stringLocks() {
		lock.lockAgain(t, next, key)
		sendOnly(t, clients[key], lock.release(key))
	}
	paused.Thaw()

	for key, lock := range stringLocks() {
		wantRefusedRelease(t, key, clients[key])
		lock.wantHeld(t, next, key)
	}
}

// A pool has already released a lock of the other proxy on each connection.
func TestReplacedProxyServesTheReleasesOfAPool(t *testing.T) {
	t.Parallel()
	paused, other := startTwoProxiesWithConsensusKeys(t)
	elsewhere, clients := dial(t, other.Addr), map[string]*harness.Conn{}
	for key, lock := range stringLocks() {
		c := dial(t, paused.Addr)
		expect(t, c, lock.granted, lock.acquire(key, "me")...)
		lock.lockAgain(t, elsewhere, key)
		lock.lockAgain(t, c, key)
		clients[key] = c
	}

	suspendProxy(t, paused)
	serveInPlace(t, other)
	for key, lock := range stringLocks() {
		lock.lockAgain(t, elsewhere, key)
		sendOnly(t, clients[key], lock.release(key))
	}
	paused.Thaw()

	for key, c := range clients {
		wantReply(t, key, c, ":1")
		expect(t, elsewhere, ":0", "EXISTS", key)
	}
}

// The connection has not held the grant that its release names, or has only stored a cache entry.
func TestReplacedProxyBindsNeitherFreshTokensNorCacheEntries(t *testing.T) {
	t.Parallel()
	paused, other := startTwoProxiesWithConsensusKeys(t)
	elsewhere, releases := dial(t, other.Addr), map[*harness.Conn][]string{}
	var steps [][]string
	for _, engine := range []string{"redlock", "consensus"} {
		key, c := engine+":fresh", dial(t, paused.Addr)
		expect(t, c, "+OK", acquireForLong(key, "first")...)
		steps, releases[c] = append(steps, []string{"DEL", key}, acquireForLong(key, "second")), release(key, "second")

		key, c = engine+":cache", dial(t, paused.Addr)
		expect(t, c, "+OK", "SET", key, "first", "PX", abandonedTTL)
		steps, releases[c] = append(steps, []string{"DEL", key}, acquireForLong(key, "second")), []string{"DEL", key}
	}

	suspendProxy(t, paused)
	serveInPlace(t, other)
	for _, step := range steps {
		on(t, elsewhere, step...)
	}
	for c, args := range releases {
		sendOnly(t, c, args)
	}
	paused.Thaw()

	for c, args := range releases {
		wantReply(t, fmt.Sprint(args), c, ":1")
	}
}

// The proxy reads the release only after its inquiry, and a watchdog has renewed the next lock by then.
func TestReplacedProxySparesAHashLockFromAReleaseBehindABacklog(t *testing.T) {
	t.Parallel()
	m, lock := startMasters(t, 3), reusedLocks["hash"]
	paused, other := startProxy(t, m), startProxy(t, m)
	shared, next := dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, shared, lock.granted, lock.acquire("job", "me")...)

	suspendProxy(t, paused)
	const reads = 400
	for i := range reads {
		shared.Queue("EXISTS", fmt.Sprintf("status:%080d", i))
	}
	sendOnly(t, shared, lock.release("job"))
	serveInPlace(t, other)
	lock.lockAgain(t, next, "job")
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		for range reads {
			wantReply(t, "EXISTS", shared, ":0")
		}
		wantRefusedRelease(t, "job", shared)
	}()
	paused.Thaw()
	renewUntil(t, next, "job", answered)

	lock.wantHeld(t, next, "job")
}

func renewUntil(t *testing.T, c *harness.Conn, key string, done <-chan struct{}) {
	t.Helper()
	for {
		select {
		case <-done:
			return
		case <-time.After(20 * time.Millisecond):
			on(t, c, "PEXPIRE", key, abandonedTTL)
		}
	}
}
