package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// busyConnection is one that carries other commands around a release, as a shared connection does.
type busyConnection struct {
	*harness.Conn
	key           string
	lock          reusedLock
	before, after [][]string
	extends       bool // a watchdog's extension precedes the release
}

// startBusyConnections connects over TCP and TLS, with each kind of traffic and each lock in the register.
func startBusyConnections(t *testing.T) (paused, other *harness.Proxy, all []busyConnection) {
	m, keys, tlsAddr := startMasters(t, 3), newPKI(t), freeAddr(t)
	paused = startProxy(t, m, keys.flags(tlsAddr, "--tls-auth-clients", "no", "--consensus-keys", "*:del")...)
	other = startProxy(t, m, "--consensus-keys", "*:del")
	read, ping := []string{"EXISTS", "status"}, []string{"PING"}
	for traffic, c := range map[string]busyConnection{
		"followed":           {after: [][]string{ping}},
		"after a read":       {before: [][]string{read}},
		"after an extension": {extends: true, after: [][]string{ping}},
		"among many":         {before: slices.Repeat([][]string{ping, read}, 200), after: [][]string{read}},
		"after much input":   {before: [][]string{read, {"ECHO", strings.Repeat("x", 40_000)}}, after: [][]string{ping}},
	} {
		for _, kind := range []string{"hash", "del"} {
			c.lock = reusedLocks[kind]
			for transport, conn := range map[string]*harness.Conn{
				"TCP": dial(t, paused.Addr), "TLS": dialTLS(t, tlsAddr, keys.config(t, harness.KeyPair{})),
			} {
				c.Conn, c.key = conn, transport+":"+traffic+":"+kind
				if c.extends {
					c.before = [][]string{{"PEXPIRE", c.key, abandonedTTL}, {"PTTL", c.key}}
				}
				all = append(all, c)
			}
		}
	}
	return paused, other, all
}

// sendEach writes each command alone, so that it has its own TLS record.
func (c busyConnection) sendEach(t *testing.T, commands ...[]string) {
	t.Helper()
	for _, command := range commands {
		sendOnly(t, c.Conn, command)
	}
}

func (c busyConnection) wantNoErrors(t *testing.T, commands [][]string) {
	t.Helper()
	for _, command := range commands {
		if got, err := c.Read(); err != nil || strings.HasPrefix(got, "-") {
			t.Fatalf("%s, %s: got %.100s, %v", c.key, command[0], got, err)
		}
	}
}

func wantRefusedAsLate(t *testing.T, name string, c *harness.Conn) {
	t.Helper()
	if got, err := c.Read(); !strings.HasPrefix(got, "-UNAVAILABLE NOQUORUM too slow") {
		t.Errorf("%s got %s, %v", name, got, err)
	}
}

func TestOtherInputDoesNotHideALateRelease(t *testing.T) {
	t.Parallel()
	paused, other, all := startBusyConnections(t)
	next := dial(t, other.Addr)
	for _, c := range all {
		expect(t, c.Conn, c.lock.granted, c.lock.acquire(c.key, "me")...)
	}

	suspendProxy(t, paused)
	for _, c := range all {
		c.sendEach(t, append(slices.Clone(c.before), c.lock.release(c.key))...)
	}
	serveInPlace(t, other)
	for _, c := range all {
		c.lock.lockAgain(t, next, c.key)
	}
	time.Sleep(200 * time.Millisecond) // the proxy cannot tell whether a later grant has preceded its return
	for _, c := range all {
		c.sendEach(t, c.after...)
	}
	paused.Thaw()

	for _, c := range all {
		c.wantNoErrors(t, c.before)
		wantRefusedAsLate(t, "the release of "+c.key, c.Conn)
		c.wantNoErrors(t, c.after)
		c.lock.wantHeld(t, next, c.key)
	}
}

// The returning proxy first extends the lock as it had left it, in an attempt that the masters reject.
func TestRejectedExtensionDoesNotHideAGrantAtTheEndOfAPause(t *testing.T) {
	tier.Set(t, tier.Timing) // the release must be read before the inquiry ends
	m, lock := startMasters(t, 3), reusedLocks["hash"]
	paused, other := startProxy(t, m), startProxy(t, m)
	c, next := dial(t, paused.Addr), dial(t, other.Addr)
	extend := []string{"PEXPIRE", "lock", abandonedTTL}
	expect(t, c, lock.granted, lock.acquire("lock", "me")...)
	expect(t, c, ":1", extend...)

	suspendProxy(t, paused)
	sendOnly(t, c, extend, lock.release("lock"))
	serveInPlace(t, other)
	lock.lockAgain(t, next, "lock")
	paused.Thaw()

	wantReply(t, "the extension", c, ":1")
	wantRefusedAsLate(t, "the release", c)
	lock.wantHeld(t, next, "lock")
}

// The returning proxy first releases the lock as it had left it, and grants it to another thread on the same
// connection, in an attempt that the masters reject.
func TestRejectedAcquireDoesNotExemptTheReleaseBeforeIt(t *testing.T) {
	tier.Set(t, tier.Timing) // the other proxy's grant must closely precede that attempt
	for kind, refused := range map[string]string{"hash": ":0", "del": "$-1"} {
		t.Run(kind, func(t *testing.T) {
			m, lock := startMasters(t, 3), reusedLocks[kind]
			paused, other := startProxy(t, m, "--consensus-keys", "del"), startProxy(t, m, "--consensus-keys", "del")
			c, next := dial(t, paused.Addr), dial(t, other.Addr)
			expect(t, c, lock.granted, lock.acquire(kind, "me")...)
			expect(t, c, ":1", "PEXPIRE", kind, abandonedTTL)

			suspendProxy(t, paused)
			sendOnly(t, c, lock.release(kind), lock.acquire(kind, "another thread"))
			serveInPlace(t, other)
			lock.lockAgain(t, next, kind)
			paused.Thaw()

			wantRefusedAsLate(t, "the release", c)
			wantReply(t, "the other thread's acquire", c, refused)
			expect(t, next, ":1", lock.release(kind)...)
		})
	}
}

// The holder locks again through the other proxy after the returning one has stored its watchdog's
// extension, while its first release still waits behind another command.
func TestStoredExtensionDoesNotHideALaterGrant(t *testing.T) {
	tier.Set(t, tier.Timing) // the new grant must follow the extension within a second
	m, lock := startMasters(t, 3), reusedLocks["hash"]
	paused, delay := startDelayedProxy(t, m)
	other := startProxy(t, m)
	watchdog, next := dial(t, paused.Addr), dial(t, other.Addr)
	// A command on another key delays the release only if it blocks.
	c := busyConnection{Conn: dial(t, paused.Addr), key: "lock", before: [][]string{{"BLPOP", "proceed", "0"}}}
	extend := []string{"PEXPIRE", c.key, abandonedTTL}
	expect(t, c.Conn, lock.granted, lock.acquire(c.key, "me")...)
	delay(40 * time.Millisecond)
	expect(t, watchdog, ":1", extend...)

	suspendProxy(t, paused)
	sendOnly(t, watchdog, extend)
	sendOnly(t, c.Conn, append(slices.Clone(c.before), lock.release(c.key))...)
	serveInPlace(t, other)
	paused.Thaw()
	wantReply(t, "the extension", watchdog, ":1")
	lock.lockAgain(t, next, c.key)
	expect(t, next, ":1", "RPUSH", "proceed", "1")

	c.wantNoErrors(t, c.before)
	wantRefusedAsLate(t, "the release", c.Conn)
	lock.wantHeld(t, next, c.key)
}

// Nobody has given up here, so each release must take effect: one that has waited through the pause,
// and one of a lock that the other proxy grants afterwards.
func TestBusyConnectionsReleaseTheirLocksAroundAPause(t *testing.T) {
	t.Parallel()
	paused, other, all := startBusyConnections(t)
	elsewhere := dial(t, other.Addr)
	for _, c := range all {
		expect(t, elsewhere, c.lock.granted, c.lock.acquire(c.key, "me")...) // both proxies write the key
		expect(t, elsewhere, ":1", c.lock.release(c.key)...)
		expect(t, c.Conn, c.lock.granted, c.lock.acquire(c.key, "me")...)
	}

	suspendProxy(t, paused)
	for _, c := range all {
		c.sendEach(t, slices.Concat(c.before, [][]string{c.lock.release(c.key)}, c.after)...)
	}
	serveInPlace(t, other)
	expect(t, elsewhere, ":1", "INCR", "status") // the reads show the paused proxy a write of the other one
	paused.Thaw()

	for _, c := range all {
		c.wantNoErrors(t, c.before)
		wantReply(t, c.key, c.Conn, ":1")
		c.wantNoErrors(t, c.after)
		expect(t, elsewhere, c.lock.granted, c.lock.acquire(c.key, "me")...)
		c.sendEach(t, c.lock.release(c.key), []string{"EXISTS", c.key})
		wantReply(t, c.key, c.Conn, ":1")
		wantReply(t, c.key, c.Conn, ":0")
	}
}

// Redisson's watchdog extends many locks in one script, which the proxy stores key by key. Nobody has
// given up here, so a release must also take effect between its own key's extension and the last one.
func TestReleasesTakeEffectDuringALateExtensionOfManyLocks(t *testing.T) {
	tier.Set(t, tier.Timing) // the extension must be stored within a second of its run
	const extendAll = `for _, key in ipairs(KEYS) do redis.call('pexpire', key, ARGV[1]) end return 1`
	const watchdogs, locksPerWatchdog, longestLead = 32, 8, 8
	m, lock := startMasters(t, 3), reusedLocks["hash"]
	paused, other := startProxy(t, m), startProxy(t, m)
	elsewhere := dial(t, other.Addr)
	var keys []string
	var holders []busyConnection
	for i := range watchdogs * locksPerWatchdog {
		c := busyConnection{Conn: dial(t, paused.Addr), key: fmt.Sprint("lock:", i)}
		for round := range i % longestLead { // these writes spread the releases over several rounds
			c.before = append(c.before, []string{"INCR", fmt.Sprint("count:", i, ":", round)})
		}
		expect(t, elsewhere, lock.granted, lock.acquire(c.key, "me")...) // both proxies write the key
		expect(t, elsewhere, ":1", lock.release(c.key)...)
		expect(t, c.Conn, lock.granted, lock.acquire(c.key, "me")...)
		keys, holders = append(keys, c.key), append(holders, c)
	}
	extensions := map[*harness.Conn][]string{}
	for batch := range slices.Chunk(keys, locksPerWatchdog) {
		watchdog := dial(t, paused.Addr)
		expect(t, watchdog, "+PONG", "PING")
		extensions[watchdog] = slices.Concat([]string{"EVAL", extendAll, strconv.Itoa(len(batch))}, batch, []string{abandonedTTL})
	}

	suspendProxy(t, paused)
	serveInPlace(t, other)
	for i := range holders {
		expect(t, elsewhere, ":1", "INCR", fmt.Sprint("count:", i, ":0"))
	}
	for watchdog, extension := range extensions {
		sendOnly(t, watchdog, extension)
	}
	for _, c := range holders {
		sendOnly(t, c.Conn, append(slices.Clone(c.before), lock.release(c.key))...)
	}
	time.Sleep(200 * time.Millisecond) // so that the proxy knows that the commands have waited
	paused.Thaw()

	for watchdog := range extensions {
		wantReply(t, "the extension", watchdog, ":1")
	}
	for _, c := range holders {
		c.wantNoErrors(t, c.before)
		wantReply(t, c.key, c.Conn, ":1")
		expect(t, elsewhere, ":0", "EXISTS", c.key)
	}
}

// A reader joins a shared lock that the other proxy has just granted, and releases it beside another command.
func TestReaderThatJoinsAfterAPauseReleasesItsShare(t *testing.T) {
	t.Parallel()
	const readLock = `local owners = redis.call('exists', KEYS[1])
redis.call('hincrby', KEYS[1], ARGV[1], 1) redis.call('pexpire', KEYS[1], ARGV[2]) return owners`
	const readUnlock = `if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end return redis.call('hdel', KEYS[1], ARGV[1])`
	m := startMasters(t, 3)
	paused, other := startProxy(t, m), startProxy(t, m)
	reader, elsewhere := dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, reader, ":0", "EXISTS", "lock")

	suspendProxy(t, paused)
	serveInPlace(t, other)
	expect(t, elsewhere, ":0", "EVAL", readLock, "1", "lock", "first", abandonedTTL)
	time.Sleep(200 * time.Millisecond) // the proxy cannot tell whether a later grant has preceded its return
	sendOnly(t, reader, []string{"EVAL", readLock, "1", "lock", "second", abandonedTTL})
	paused.Thaw()

	wantReply(t, "the acquire", reader, ":1")
	sendOnly(t, reader, []string{"EVAL", readUnlock, "1", "lock", "second"}, []string{"PING"})
	wantReply(t, "the release", reader, ":1")
	expect(t, elsewhere, ":1", "HLEN", "lock")
}

// A client whose acquire has timed out sends a release after it, in case the acquire still runs.
func TestReleaseUndoesAnAcquireThatHasWaitedWithIt(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	paused, delay := startDelayedProxy(t, m, "--consensus-keys", "*")
	other := startProxy(t, m, "--consensus-keys", "*")
	elsewhere, conns := dial(t, other.Addr), map[string]*harness.Conn{}
	delay(80 * time.Millisecond) // on distant masters, the release with a token takes its own round
	for key, lock := range reusedLocks {
		conns[key] = dial(t, paused.Addr)
		expect(t, conns[key], lock.granted, lock.acquire(key, "me")...)
		expect(t, conns[key], ":1", lock.release(key)...)
		expect(t, conns[key], ":0", "EXISTS", key)
	}

	suspendProxy(t, paused)
	serveInPlace(t, other)
	for key, lock := range reusedLocks {
		expect(t, elsewhere, lock.granted, lock.acquire(key, "me")...)
		expect(t, elsewhere, ":1", lock.release(key)...)
		sendOnly(t, conns[key], lock.acquire(key, "me"), lock.release(key))
	}
	paused.Thaw()

	for key, lock := range reusedLocks {
		wantReply(t, key, conns[key], lock.granted)
		wantReply(t, key, conns[key], ":1")
		expect(t, elsewhere, ":0", "EXISTS", key)
	}
}
