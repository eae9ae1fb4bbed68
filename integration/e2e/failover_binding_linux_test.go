package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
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

// The client gives up on its releases without a close, and locks again through the other proxy.
func TestReplacedProxySparesTheNextGrantOfAConnectionsLock(t *testing.T) {
	t.Parallel()
	paused, other := startTwoProxiesWithConsensusKeys(t)
	next, clients := dial(t, other.Addr), map[string]*harness.Conn{}
	for key, lock := range stringLocks() {
		clients[key] = dial(t, paused.Addr)
		expect(t, clients[key], lock.granted, lock.acquire(key, "me")...)
	}

	suspendProxy(t, paused)
	for key, lock := range stringLocks() {
		sendOnly(t, clients[key], lock.release(key))
	}
	serveInPlace(t, other)
	for key, lock := range stringLocks() {
		lock.lockAgain(t, next, key)
	}
	paused.Thaw()

	for key, lock := range stringLocks() {
		wantRefusedRelease(t, key, clients[key])
		lock.wantHeld(t, next, key)
	}
}

// Each DEL is sent shortly before its lock expires, and its client waits for the reply.
func TestReplacedProxySparesTheRivalOfAnExpiredLock(t *testing.T) {
	tier.Set(t, tier.Timing) // the releases must arrive before the locks expire
	const ttl = "3000"
	paused, other := startTwoProxiesWithConsensusKeys(t)
	rival, clients := dial(t, other.Addr), map[string]*harness.Conn{}
	for _, key := range []string{"redlock:job", "consensus:job"} {
		clients[key] = dial(t, paused.Addr)
		expect(t, clients[key], "+OK", acquire(key, "first", ttl)...)
	}

	suspendProxy(t, paused)
	serveInPlace(t, other)
	for key, c := range clients {
		sendOnly(t, c, []string{"DEL", key})
	}
	for key := range clients {
		eventually(t, soon, func() error {
			return errorUnless(on(t, rival, acquire(key, "second", ttl)...) == "+OK", key+" has not expired")
		})
	}
	paused.Thaw()

	for key, c := range clients {
		wantRefusedRelease(t, key, c)
		reusedLocks["del"].wantHeld(t, rival, key)
	}
}

// A pool replaces a connection's grant through the other proxy, and then releases it on that connection.
func TestReplacedProxyServesTheReleasesOfAPool(t *testing.T) {
	t.Parallel()
	paused, other := startTwoProxiesWithConsensusKeys(t)
	locks, elsewhere, clients := stringLocks(), dial(t, other.Addr), map[string]*harness.Conn{}
	locks["hash"] = reusedLocks["hash"]
	for key, lock := range locks {
		clients[key] = dial(t, paused.Addr)
		expect(t, clients[key], lock.granted, lock.acquire(key, "me")...)
	}

	suspendProxy(t, paused)
	serveInPlace(t, other)
	for key, lock := range locks {
		lock.lockAgain(t, elsewhere, key)
		sendOnly(t, clients[key], lock.release(key))
	}
	paused.Thaw()

	for key, c := range clients {
		wantReply(t, key, c, ":1")
		expect(t, elsewhere, ":0", "EXISTS", key)
	}
}

// The pool pipelines its release, which then has no date. But its connection has handed a lock over before.
func TestReplacedProxyServesThePipelinedReleaseOfAPool(t *testing.T) {
	t.Parallel()
	m, lock := startMasters(t, 3), reusedLocks["del"]
	paused, other := startProxy(t, m), startProxy(t, m)
	pooled, elsewhere := dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, pooled, lock.granted, lock.acquire("job", "me")...)
	lock.lockAgain(t, elsewhere, "job")
	lock.lockAgain(t, pooled, "job")

	suspendProxy(t, paused)
	serveInPlace(t, other)
	lock.lockAgain(t, elsewhere, "job")
	sendOnly(t, pooled, lock.release("job"), []string{"PING"})
	paused.Thaw()

	wantReply(t, "the release", pooled, ":1")
}

// The release is pipelined, so it counts from the start of the pause. Its token shows which grant it means.
func TestReplacedProxyReleasesAFreshToken(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	paused, other := startProxy(t, m), startProxy(t, m)
	pooled, elsewhere := dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, pooled, "+OK", acquireForLong("job", "first")...)

	suspendProxy(t, paused)
	serveInPlace(t, other)
	expect(t, elsewhere, ":1", release("job", "first")...)
	expect(t, elsewhere, "+OK", acquireForLong("job", "second")...)
	sendOnly(t, pooled, release("job", "second"), []string{"PING"})
	paused.Thaw()

	wantReply(t, "the release", pooled, ":1")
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
