package e2e

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	abandonedTTL = "600000"
	replacedLog  = "another proxy has served while this one was paused or cut off"
)

// reusedLock is a way to lock whose release cannot tell two locks of one client apart.
type reusedLock struct {
	acquire func(key, owner string) []string
	granted string
	release func(key string) []string
}

func acquireForLong(key, owner string) []string { return acquire(key, owner, abandonedTTL) }

var reusedLocks = map[string]reusedLock{
	"token": {acquireForLong, "+OK", func(key string) []string { return release(key, "me") }},
	"del":   {acquireForLong, "+OK", func(key string) []string { return []string{"DEL", key} }},
	"hash": {
		func(key, owner string) []string {
			return []string{"EVAL", reentrantLock, "1", key, owner, abandonedTTL}
		},
		":1",
		func(key string) []string { return []string{"EVAL", reentrantUnlock, "1", key, "me"} },
	},
}

// lockAgain repeats a release, and takes the lock once more.
func (l reusedLock) lockAgain(t *testing.T, c *harness.Conn, key string) {
	t.Helper()
	expect(t, c, ":1", l.release(key)...)
	expect(t, c, l.granted, l.acquire(key, "me")...)
}

func (l reusedLock) wantHeld(t *testing.T, c *harness.Conn, key string) {
	t.Helper()
	if got := on(t, c, l.acquire(key, "rival")...); got != "$-1" && got != ":0" {
		t.Errorf("a rival for the held lock %s got %s", key, got)
	}
}

func sendOnly(t *testing.T, c *harness.Conn, commands ...[]string) {
	t.Helper()
	for _, args := range commands {
		c.Queue(args...)
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
}

// wantClosed waits for the end of a connection that has unanswered commands.
func wantClosed(t *testing.T, name string, c *harness.Conn) {
	t.Helper()
	if got, err := c.Read(); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("%s: got %q, %v; want the connection to be closed", name, got, err)
	}
}

// awaitReplacedConnections waits until a proxy has dropped the commands of so many connections.
func awaitReplacedConnections(t *testing.T, p *harness.Proxy, n int) {
	t.Helper()
	eventually(t, soon, func() error {
		want := fmt.Sprintf("connections_cut_total{reason=\"replaced\"} %d\n", n)
		if _, page, err := p.Get("/metrics"); err != nil || !strings.Contains(page, want) {
			return fmt.Errorf("the metrics lack %s: %v", want, err)
		}
		return nil
	})
}

// awaitNoOtherClient waits until a proxy has finished with all connections.
func awaitNoOtherClient(t *testing.T, p *harness.Proxy) {
	t.Helper()
	eventually(t, soon, func() error {
		clients := do(t, p.Addr, "CLIENT", "LIST")
		return errorUnless(strings.Count(clients, "laddr=") == 1, "other clients remain: "+clients)
	})
}

// serveInPlace keeps a proxy busy until it has served for two seconds without a stall of its own.
func serveInPlace(t *testing.T, p *harness.Proxy) {
	t.Helper()
	c := dial(t, p.Addr)
	steadySince, last := time.Now(), time.Now()
	eventually(t, 3*soon, func() error {
		expect(t, c, "$-1", "GET", "lock:busy")
		if time.Since(last) > 400*time.Millisecond {
			steadySince = time.Now()
		}
		if last = time.Now(); last.Sub(steadySince) < 2*time.Second {
			return errors.New("the proxy keeps stalling")
		}
		return nil
	})
}

// startDelayedProxy starts a proxy whose links to the masters can be given a delay in each direction.
func startDelayedProxy(t *testing.T, m masters, flags ...string) (p *harness.Proxy, delay func(time.Duration)) {
	t.Helper()
	relays, addrs := make([]*harness.Relay, len(m)), make([]string, len(m))
	for i, r := range m {
		relay, err := harness.StartRelay(r.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(relay.Close)
		relays[i], addrs[i] = relay, relay.Addr()
	}
	return startProxyOn(t, addrs, flags...), func(d time.Duration) {
		for _, relay := range relays {
			relay.Delay(d)
		}
	}
}

func selectOn(t *testing.T, p *harness.Proxy, db string) *harness.Conn {
	t.Helper()
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "SELECT", db)
	return c
}

func TestReplacedProxyDropsAbandonedReleases(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	paused, other := startProxy(t, m), startProxy(t, m)
	type client struct {
		reusedLock
		key       string
		old, next *harness.Conn
	}
	var clients []*client
	for name, lock := range reusedLocks {
		for _, place := range []string{"socket", "accept", "database"} {
			db := "0"
			if place == "database" {
				db = "3"
			}
			c := &client{lock, name + ":" + place, selectOn(t, paused, db), selectOn(t, other, db)}
			expect(t, c.old, c.granted, c.acquire(c.key, "me")...)
			clients = append(clients, c)
		}
	}
	subscriber := dial(t, paused.Addr)
	on(t, subscriber, "SUBSCRIBE", "news")

	suspendProxy(t, paused)
	for _, c := range clients {
		if strings.HasSuffix(c.key, ":accept") {
			c.old = dial(t, paused.Addr)
		}
		sendOnly(t, c.old, c.release(c.key))
		_ = c.old.Close()
		c.lockAgain(t, c.next, c.key)
	}
	serveInPlace(t, other)
	paused.Thaw()

	waitLog(t, paused, replacedLog)
	awaitReplacedConnections(t, paused, len(clients))
	for _, c := range clients {
		c.wantHeld(t, c.next, c.key)
	}
	expect(t, dial(t, paused.Addr), "+OK", acquireForLong("afterwards", "me")...)
	on(t, dial(t, other.Addr), "PUBLISH", "news", "hello")
	if got, err := subscriber.Read(); !strings.Contains(got, "hello") {
		t.Errorf("the subscriber got %q, %v", got, err)
	}
}

func TestReplacedProxyDropsPopsFlushesAndTransactions(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	paused, other := startProxy(t, m, "--allow-flush"), startProxy(t, m, "--allow-flush")
	blocked, popping, flushing, queued := dial(t, paused.Addr), dial(t, paused.Addr), selectOn(t, paused, "1"), dial(t, paused.Addr)
	sendOnly(t, blocked, []string{"BLPOP", "permits", "0"})
	eventually(t, soon, func() error {
		if info := do(t, paused.Addr, "INFO", "clients"); !strings.Contains(info, "blocked_clients:1") {
			return errors.New("no client is blocked")
		}
		return nil
	})
	expect(t, queued, "+OK", "MULTI")
	expect(t, queued, "+QUEUED", "DEL", "lock")

	suspendProxy(t, paused)
	sendOnly(t, popping, []string{"BLPOP", "permits", "0"})
	sendOnly(t, flushing, []string{"FLUSHDB"})
	sendOnly(t, queued, []string{"EXEC"})
	abandoned := []*harness.Conn{blocked, popping, flushing, queued}
	for _, c := range abandoned {
		_ = c.Close()
	}
	first, second := dial(t, other.Addr), selectOn(t, other, "1")
	expect(t, first, ":2", "RPUSH", "permits", "a", "b")
	expect(t, first, "+OK", acquireForLong("lock", "me")...)
	expect(t, second, "+OK", acquireForLong("lock", "me")...)
	serveInPlace(t, other)
	paused.Thaw()

	waitLog(t, paused, replacedLog)
	awaitNoOtherClient(t, paused)
	expect(t, first, `["a" "b"]`, "LRANGE", "permits", "0", "-1")
	expect(t, first, ":1", "EXISTS", "lock")
	expect(t, second, ":1", "EXISTS", "lock")
}

// FLUSHDB lists the keys, and deletes them afterwards.
func TestReplacedProxyDropsAFlushInFlight(t *testing.T) {
	tier.Set(t, tier.Timing) // must pause a command in flight
	m := startMasters(t, 3)
	paused, delay := startDelayedProxy(t, m, "--allow-flush")
	other := startProxy(t, m)
	flushing, elsewhere := dial(t, paused.Addr), dial(t, other.Addr)
	for name, lock := range reusedLocks {
		expect(t, elsewhere, lock.granted, lock.acquire(name, "me")...)
	}
	delay(200 * time.Millisecond)
	sendOnly(t, flushing, []string{"FLUSHDB"})
	time.Sleep(100 * time.Millisecond) // half the way to the masters
	suspendProxy(t, paused)
	_ = flushing.Close()
	for name, lock := range reusedLocks {
		lock.lockAgain(t, elsewhere, name)
	}
	serveInPlace(t, other)
	delay(0)
	paused.Thaw()

	awaitNoOtherClient(t, paused)
	for name, lock := range reusedLocks {
		lock.wantHeld(t, elsewhere, name)
	}
}

// A pool sends a release over any of its connections, also over one that has only carried data so far.
func TestPooledDataClientOutlivesAReplacement(t *testing.T) {
	t.Parallel()
	const never = ""
	for name, tt := range map[string]struct{ before, migrating, after string }{
		"locks on the masters": {never, never, never},
		"locks on the backend": {"DATA", never, never},
		"during a migration":   {"DATA", "MASTERS", never},
		"before a migration":   {"DATA", never, "MASTERS"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, backend := startMasters(t, 3), startBackend(t)
			paused, other := startWithPatterns(t, m, backend, "lock:*"), startWithPatterns(t, m, backend, "lock:*")
			moveTo := func(side string) {
				if side != never {
					eventually(t, soon, func() error { return moved(t, other.Addr, side) })
				}
			}
			moveTo(tt.before)
			lock, elsewhere := reusedLocks["token"], dial(t, other.Addr)
			expect(t, dial(t, paused.Addr), "+OK", lock.acquire("lock:old", "me")...)
			if tt.migrating != never {
				leaveUnfinished(t, m, backend, tt.migrating)
			}
			abandoning, busy, idle := dial(t, paused.Addr), dial(t, paused.Addr), dial(t, paused.Addr)
			for _, c := range []*harness.Conn{abandoning, busy, idle} {
				expect(t, c, "+OK", "SET", "cached", "1")
			}

			suspendProxy(t, paused)
			sendOnly(t, abandoning, lock.release("lock:old"))
			_ = abandoning.Close()
			sendOnly(t, busy, []string{"GET", "cached"})
			lock.lockAgain(t, elsewhere, "lock:old")
			serveInPlace(t, other)
			paused.Thaw()

			awaitReplacedConnections(t, paused, 1)
			lock.wantHeld(t, elsewhere, "lock:old")
			if got, err := busy.Read(); got != `"1"` {
				t.Errorf("the data command got %q, %v", got, err)
			}
			expect(t, elsewhere, ":1", lock.release("lock:old")...)
			moveTo(tt.after)

			releaseOver := func(c *harness.Conn) {
				t.Helper()
				expect(t, dial(t, paused.Addr), "+OK", lock.acquire("lock:new", "me")...)
				expect(t, c, ":1", lock.release("lock:new")...)
			}
			releaseOver(busy)
			releaseOver(idle)
		})
	}
}

// wantPatientReleases sends releases during a fault. Half of the clients close their connections at once.
func wantPatientReleases(t *testing.T, p *harness.Proxy, locks map[string]reusedLock, fault func(send func())) {
	t.Helper()
	waiting, leaving := map[string]*harness.Conn{}, map[string]*harness.Conn{}
	for name, lock := range locks {
		waiting[name], leaving[name] = dial(t, p.Addr), dial(t, p.Addr)
		expect(t, waiting[name], lock.granted, lock.acquire("waiting:"+name, "me")...)
		expect(t, leaving[name], lock.granted, lock.acquire("leaving:"+name, "me")...)
	}
	fault(func() {
		for name, lock := range locks {
			sendOnly(t, waiting[name], lock.release("waiting:"+name))
			sendOnly(t, leaving[name], lock.release("leaving:"+name))
			_ = leaving[name].Close()
		}
	})
	for name, c := range waiting {
		if got, err := c.Read(); got != ":1" {
			t.Fatalf("the release of %s got %q, %v", name, got, err)
		}
		eventually(t, soon, func() error {
			if got := on(t, c, "EXISTS", "waiting:"+name, "leaving:"+name); got != ":0" {
				return fmt.Errorf("%s locks of %s are still held", got, name)
			}
			return nil
		})
	}
}

// stopping returns a fault that stops some processes for a time.
func stopping(t *testing.T, length time.Duration, processes ...*harness.Process) func(send func()) {
	return func(send func()) {
		end := time.Now().Add(length)
		for _, p := range processes {
			if err := p.Suspend(); err != nil {
				t.Fatal(err)
			}
		}
		send()
		time.Sleep(time.Until(end))
		for _, p := range processes {
			p.Thaw()
		}
	}
}

func TestAbsenceSparesClientsWithoutAReplacement(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	wantPatientReleases(t, p, reusedLocks, stopping(t, 2*time.Second, p.Process))
	startProxy(t, m) // an idle standby
	wantPatientReleases(t, p, reusedLocks, stopping(t, 2*time.Second, p.Process))
}

func TestAbsenceSparesClientsBesideABusyProxy(t *testing.T) {
	tier.Set(t, tier.Timing) // pauses must end within a second
	m := startMasters(t, 3)
	p, other := startProxy(t, m), startProxy(t, m)
	busy, done := dial(t, other.Addr), make(chan struct{})
	var running sync.WaitGroup
	defer running.Wait()
	defer close(done)
	running.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(10 * time.Millisecond):
			}
			if _, err := busy.Do("GET", "busy"); err != nil {
				t.Errorf("the busy proxy's client: %v", err)
				return
			}
		}
	})
	wantPatientReleases(t, p, reusedLocks, stopping(t, 900*time.Millisecond, p.Process))
	wantPatientReleases(t, p, reusedLocks, func(send func()) {
		suspendProxy(t, p)
		stopping(t, 2*time.Second, other.Process)(send)
		time.Sleep(900 * time.Millisecond) // the other proxy leaves the common pause first
		p.Thaw()
	})
	outlastsStalls := map[string]reusedLock{"hash": reusedLocks["hash"]}
	wantPatientReleases(t, p, outlastsStalls, stopping(t, 1500*time.Millisecond, m[0].Process, m[1].Process))
}

// The releases begin while the proxy has no connection to a majority, and cannot hear the standby afterwards.
func TestReleasesAtTheEndOfAnOutageDoNotWaitForAHungStandby(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before the masters count as down
	m := startMasters(t, 3)
	p, standby := startProxy(t, m), startProxy(t, m)
	suspendProxy(t, standby)
	wantPatientReleases(t, p, reusedLocks, func(send func()) {
		stopping(t, 2100*time.Millisecond, m[0].Process, m[1].Process)(func() {
			time.Sleep(1800 * time.Millisecond)
			send()
		})
	})
}

// The proxy is never absent. Its commands are late because they are outbid on slow links.
func TestDepartedClientSparesANewerLockButStillCounts(t *testing.T) {
	tier.Set(t, tier.Timing) // must outbid a command between its rounds
	t.Run("alone", func(t *testing.T) { departWithARelease(t) })
	t.Run("after a renewal", func(t *testing.T) { departWithARelease(t, []string{"PEXPIRE", "lock", abandonedTTL}) })
}

// departWithARelease sends some commands, a release and an increment, and locks again through another proxy.
func departWithARelease(t *testing.T, before ...[]string) {
	t.Helper()
	const slidingCount = `local n = redis.call('incr', KEYS[1]) redis.call('pexpire', KEYS[1], 600000) return n`
	m := startMasters(t, 3)
	slow, delay := startDelayedProxy(t, m)
	other := startProxy(t, m)
	lock, count := reusedLocks["hash"], []string{"EVAL", slidingCount, "1", "count"}
	departing, elsewhere := dial(t, slow.Addr), dial(t, other.Addr)
	expect(t, departing, ":1", lock.acquire("lock", "me")...)
	expect(t, departing, ":1", count...)

	delay(400 * time.Millisecond)
	sendOnly(t, departing, append(before, lock.release("lock"), count)...)
	_ = departing.Close()
	counted := 2
	for began := time.Now(); time.Since(began) < 1100*time.Millisecond; time.Sleep(50 * time.Millisecond) {
		expect(t, elsewhere, ":1", "PEXPIRE", "lock", abandonedTTL) // as a watchdog does
		on(t, elsewhere, count...)
		counted++
	}
	lock.lockAgain(t, elsewhere, "lock")

	eventually(t, soon, func() error {
		if got, want := on(t, elsewhere, "GET", "count"), fmt.Sprintf(`"%d"`, counted); got != want {
			return fmt.Errorf("the counter is %s, want %s", got, want)
		}
		if clients := do(t, slow.Addr, "CLIENT", "LIST"); strings.Contains(clients, "cmd=eval") {
			return errors.New("the release is still running")
		}
		return nil
	})
	lock.wantHeld(t, elsewhere, "lock")
}
