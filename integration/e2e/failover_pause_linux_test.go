package e2e

import (
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// redissonOwner is how Redisson names a thread.
const redissonOwner = "0b9f6c1e-52a7-4d3b-8e10-7c2f9a4d6e55:41"

func wantReply(t *testing.T, name string, c *harness.Conn, want string) {
	t.Helper()
	if got, err := c.Read(); got != want {
		t.Errorf("%s: got %q, %v; want %s", name, got, err, want)
	}
}

func TestReplacedProxyServesClientsThatStillWait(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	paused, other := startProxy(t, m), startProxy(t, m)
	clients := map[string]*harness.Conn{}
	for name, lock := range reusedLocks {
		clients[name] = dial(t, paused.Addr)
		expect(t, clients[name], lock.granted, lock.acquire(name, "me")...)
	}

	suspendProxy(t, paused)
	for name, lock := range reusedLocks {
		sendOnly(t, clients[name], lock.release(name), []string{"INCR", "count:" + name})
	}
	serveInPlace(t, other)
	paused.Thaw()

	waitLog(t, paused, replacedLog)
	for name, c := range clients {
		wantReply(t, name, c, ":1")
		wantReply(t, name, c, ":1")
		expect(t, c, ":0", "EXISTS", name)
	}
}

// The pause meets commands at every step: queued for a master, in flight, and between two rounds.
func TestCommandsInFlightOutlastAPause(t *testing.T) {
	tier.Set(t, tier.Timing) // the masters must not stall meanwhile
	for name, flags := range map[string][]string{"Redlock": nil, "consensus": {"--consensus-keys", "*"}} {
		t.Run(name, func(t *testing.T) {
			m := startMasters(t, 3)
			paused, delay := startDelayedProxy(t, m, flags...)
			other := startProxy(t, m, flags...)
			delay(5 * time.Millisecond)
			var running sync.WaitGroup
			var done atomic.Bool
			for i := range 60 {
				lock := reusedLocks[[]string{"token", "del", "hash"}[i%3]]
				c := dial(t, paused.Addr)
				running.Go(func() { cycleWithoutErrors(t, c, lock, fmt.Sprint("job", i), &done) })
			}
			for _, length := range []time.Duration{time.Second, 2 * time.Second, 6 * time.Second} {
				time.Sleep(2 * time.Second) // until the clients have caught up
				stopping(t, length, paused.Process)(func() { do(t, other.Addr, "GET", "busy") })
			}
			done.Store(true)
			running.Wait()
		})
	}
}

// Redisson's waiters depend on their subscriptions, and each of its releases publishes a message.
func TestMessagesInFlightOutlastAPause(t *testing.T) {
	tier.Set(t, tier.Timing) // the masters must not stall meanwhile
	paused, delay := startDelayedProxy(t, startMasters(t, 3))
	subscriber, publisher := dial(t, paused.Addr), dial(t, paused.Addr)
	on(t, subscriber, "SUBSCRIBE", "released")
	delay(100 * time.Millisecond)
	for range 4 {
		sendOnly(t, publisher, []string{"PUBLISH", "released", "m"})
		time.Sleep(100 * time.Millisecond) // half the way to the reply
		stopping(t, 3500*time.Millisecond, paused.Process)(func() {})
		wantReply(t, "the publisher", publisher, ":1")
		wantReply(t, "the subscriber", subscriber, `["message" "released" "m"]`)
	}
}

func cycleWithoutErrors(t *testing.T, c *harness.Conn, lock reusedLock, key string, done *atomic.Bool) {
	for cycle := 1; !done.Load(); cycle++ {
		for _, step := range []struct {
			args []string
			want string
		}{
			{lock.acquire(key, "me"), lock.granted},
			{[]string{"EXISTS", key}, ":1"},
			{[]string{"PEXPIRE", key, abandonedTTL}, ":1"},
			{[]string{"INCR", key + ":cycles"}, ":" + strconv.Itoa(cycle)},
			{lock.release(key), ":1"},
		} {
			if got, err := c.Do(step.args...); got != step.want {
				t.Errorf("%s, %s: got %q, %v; want %s", key, step.args[0], got, err, step.want)
				return
			}
		}
	}
}

// The releases have run when the pause begins, but their replies wait for an earlier command.
func TestReplacedProxyDeliversRepliesOfCommandsThatHaveRun(t *testing.T) {
	tier.Set(t, tier.Timing) // must pause a command between its rounds
	m := startMasters(t, 3)
	paused, delay := startDelayedProxy(t, m)
	other := startProxy(t, m)
	shared, elsewhere := dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, shared, "+OK", acquireForLong("job", "me")...)
	expect(t, shared, ":1", "INCR", "requests")
	expect(t, elsewhere, ":2", "INCR", "requests") // so the next increment needs three rounds

	delay(200 * time.Millisecond)
	sendOnly(t, shared, []string{"INCR", "requests"}, []string{"DEL", "job"})
	time.Sleep(700 * time.Millisecond)
	suspendProxy(t, paused)
	expect(t, elsewhere, "+OK", acquireForLong("job", "next")...)
	serveInPlace(t, other)
	delay(0)
	paused.Thaw()

	wantReply(t, "INCR", shared, ":3")
	wantReply(t, "DEL", shared, ":1")
	reusedLocks["del"].wantHeld(t, elsewhere, "job")
}

// The client gives up on its release, but the proxy never learns of that.
func TestReplacedProxySparesTheNextHashLockOfAnOpenConnection(t *testing.T) {
	t.Parallel()
	m, lock := startMasters(t, 3), reusedLocks["hash"]
	paused, other := startProxy(t, m), startProxy(t, m)
	old, next := dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, old, lock.granted, lock.acquire("job", "me")...)

	suspendProxy(t, paused)
	sendOnly(t, old, lock.release("job"))
	serveInPlace(t, other)
	lock.lockAgain(t, next, "job")
	paused.Thaw()

	wantReply(t, "the release", old, "-UNAVAILABLE NOQUORUM too slow: the command has waited for so long that its lock may have a new holder; the outcome is unknown")
	lock.wantHeld(t, next, "job")
}

// A pool acquires a lock through one proxy, and releases it through the other, which is still paused.
func TestReplacedProxyReleasesALockFromItsAbsence(t *testing.T) {
	t.Parallel()
	m, lock := startMasters(t, 3), reusedLocks["hash"]
	paused, other := startProxy(t, m), startProxy(t, m)
	pooled := dial(t, paused.Addr)
	expect(t, pooled, ":0", "EXISTS", "job")

	suspendProxy(t, paused)
	serveInPlace(t, other)
	expect(t, dial(t, other.Addr), lock.granted, lock.acquire("job", "me")...)
	sendOnly(t, pooled, lock.release("job"))
	serveInPlace(t, other)
	paused.Thaw()

	wantReply(t, "the release", pooled, ":1")
}

// Redisson has timed out by then, and has sent its commands again.
func TestLongAbsenceClosesRedissonsConnections(t *testing.T) {
	t.Parallel()
	m, lock := startMasters(t, 3), reusedLocks["hash"]
	paused, other := startProxy(t, m), startProxy(t, m)
	idle, unused, next := dial(t, paused.Addr), dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, idle, lock.granted, lock.acquire("held", redissonOwner)...)

	suspendProxy(t, paused)
	sendOnly(t, unused, lock.acquire("repeated", redissonOwner))
	serveInPlace(t, other)
	serveInPlace(t, other)
	expect(t, next, lock.granted, lock.acquire("repeated", redissonOwner)...)
	paused.Thaw()

	wantClosed(t, "a connection whose command a cut could still deliver", idle)
	wantClosed(t, "the connection with the acquire", unused)
	expect(t, next, `"1"`, "HGET", "repeated", redissonOwner)
}

func TestDeposedLeaderClosesOnlyConnectionsWithCommandsOnHashLocks(t *testing.T) {
	t.Parallel()
	all := startSentinelProxies(t, 2, startMasters(t, 3).addrs())
	for _, p := range all {
		if err := p.WaitReady(soon); err != nil {
			t.Fatal(err)
		}
	}
	leader, standbys := awaitLeader(t, all)
	hash, token := reusedLocks["hash"], reusedLocks["token"]
	mixed, plain := dial(t, leader.Addr), dial(t, leader.Addr)
	expect(t, mixed, hash.granted, hash.acquire("hash", "me")...)
	expect(t, mixed, token.granted, token.acquire("first", "me")...)
	expect(t, plain, token.granted, token.acquire("second", "me")...)

	suspendProxy(t, leader.Proxy)
	sendOnly(t, mixed, token.release("first"), hash.acquire("hash", "me"), []string{"INCR", "count"})
	sendOnly(t, plain, token.release("second"))
	next, _ := awaitLeader(t, standbys)
	serveInPlace(t, next.Proxy)
	leader.Thaw()

	wantReply(t, "the string's release", plain, ":1")
	wantReply(t, "the release before the hash lock's command", mixed, ":1")
	wantClosed(t, "the hash lock's command", mixed)
	expect(t, plain, `"1"`, "HGET", "hash", "me")
	expect(t, plain, ":0", "EXISTS", "first", "second", "count")
}

func TestReplacedProxyDropsReleasesInAUnixSocketsAcceptQueue(t *testing.T) {
	t.Parallel()
	const locksPerForm = 30
	m, path := startMasters(t, 3), socketPath(t)
	paused, other := startProxy(t, m, "--unixsocket", path), startProxy(t, m)
	first, next := dial(t, paused.Addr), dial(t, other.Addr)
	forEachLock := func(f func(lock reusedLock, key string)) {
		for name, lock := range reusedLocks {
			for i := range locksPerForm {
				f(lock, fmt.Sprint(name, i))
			}
		}
	}
	forEachLock(func(lock reusedLock, key string) { expect(t, first, lock.granted, lock.acquire(key, "me")...) })

	suspendProxy(t, paused)
	forEachLock(func(lock reusedLock, key string) {
		socket, err := net.Dial("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		queued := harness.NewConn(socket)
		sendOnly(t, queued, lock.release(key))
		_ = queued.Close()
		lock.lockAgain(t, next, key)
	})
	serveInPlace(t, other)
	paused.Thaw()

	awaitReplacedConnections(t, paused, locksPerForm*len(reusedLocks))
	forEachLock(func(lock reusedLock, key string) { lock.wantHeld(t, next, key) })
}
