package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

const (
	addToTTL   = `if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]) + 1000)`
	extendBoth = `for _, key in ipairs(KEYS) do if redis.call('get', key) ~= ARGV[1] then return 0 end end
for _, key in ipairs(KEYS) do redis.call('pexpire', key, 60000) end return 1`
	renewHashLock = `if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end return redis.call('pexpire', KEYS[1], ARGV[2])`
	renewReadLock = `if not redis.call('hget', KEYS[1], ARGV[1]) then return 0 end return redis.call('pexpire', KEYS[1], ARGV[2])`
)

var lockRowPattern = regexp.MustCompile(`^(\S+) \S+ \d/\d (held|stored) \S+ (\S+) \S+ (.*)$`)

type lockRow struct{ token, state, age, holder string }

// awaitLockRow waits until a key's row in REDLOCK LOCKS is wanted. A proxy waits only briefly for the others.
func awaitLockRow(t *testing.T, p *harness.Proxy, key string, wanted func(lockRow) bool) (row lockRow) {
	t.Helper()
	eventually(t, soon, func() error {
		reply := do(t, p.Addr, "REDLOCK", "LOCKS", key)
		_, line, _ := strings.Cut(strings.Join(strings.Fields(reply), " "), "HOLDER +"+key+" ")
		if m := lockRowPattern.FindStringSubmatch(strings.TrimSuffix(line, "]")); m != nil {
			if row = (lockRow{m[1], m[2], m[3], m[4]}); wanted(row) {
				return nil
			}
		}
		return fmt.Errorf("unwanted row %+v in %s", row, reply)
	})
	return row
}

func heldBy(name string) func(lockRow) bool {
	return func(r lockRow) bool {
		return r.state == "held" && strings.Contains(r.holder, " "+name) && !strings.Contains(r.holder, "disconnected")
	}
}

func anyRow(lockRow) bool { return true }

func dialAs(t *testing.T, p *harness.Proxy, name string) *harness.Conn {
	t.Helper()
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "CLIENT", "SETNAME", name)
	return c
}

// renewedLocks are the commands that acquire and then extend one lock of each kind.
var renewedLocks = map[string]struct{ acquire, extend [][]string }{
	"script": {[][]string{acquire("script", "me", lockTTL)}, [][]string{extend("script", "me", lockTTL)}},
	"ifeq":   {[][]string{acquire("ifeq", "me", lockTTL)}, [][]string{{"SET", "ifeq", "me", "IFEQ", "me", "PX", lockTTL}}},
	"several": {
		[][]string{acquire("several", "me", lockTTL), acquire("second", "me", lockTTL)},
		[][]string{{"EVAL", extendBoth, "2", "second", "several", "me"}},
	},
	"added": {[][]string{acquire("added", "me", lockTTL)}, [][]string{{"EVAL", addToTTL, "1", "added", "me"}}},
	"watch": {
		[][]string{acquire("watch", "me", lockTTL)},
		[][]string{{"WATCH", "watch"}, {"GET", "watch"}, {"MULTI"}, {"PEXPIRE", "watch", lockTTL}, {"EXEC"}},
	},
	"overwritten": {
		[][]string{acquire("overwritten", "old", lockTTL), {"SET", "overwritten", "me", "PX", lockTTL}},
		[][]string{extend("overwritten", "me", lockTTL)},
	},
	"hash": {[][]string{{"EVAL", reentrantLock, "1", "hash", "me", lockTTL}}, [][]string{{"EVAL", renewHashLock, "1", "hash", "me", lockTTL}}},
	"read": {[][]string{{"EVAL", reentrantLock, "1", "read", "me", lockTTL}}, [][]string{{"EVAL", renewReadLock, "1", "read", "me", lockTTL}}},
}

func runAll(t *testing.T, c *harness.Conn, commands [][]string) {
	t.Helper()
	for _, args := range commands {
		if reply := on(t, c, args...); reply == ":0" || reply == "$-1" || reply == "*-1" || reply[0] == '-' {
			t.Fatalf("%q: %s", args, reply)
		}
	}
}

func TestEveryProxyNamesTheClientThatLastExtendedALock(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	granting, second, third := startProxy(t, m), startProxy(t, m), startProxy(t, m)
	awaitPeer(t, third, granting)
	first := dialAs(t, granting, "first")
	for _, l := range renewedLocks {
		runAll(t, first, l.acquire)
	}
	noError(t, first.Close())
	for key := range renewedLocks {
		awaitLockRow(t, third, key, func(r lockRow) bool { return strings.Contains(r.holder, " first (disconnected), through ") })
	}

	worker := dialAs(t, second, "worker")
	for key, l := range renewedLocks {
		runAll(t, worker, l.extend)
		for _, p := range []*harness.Proxy{granting, second, third} {
			awaitLockRow(t, p, key, func(r lockRow) bool {
				return heldBy("worker")(r) && r.age[0] != '>' && !strings.Contains(r.holder, "more")
			})
		}
	}
	granting.Kill()
	for key := range renewedLocks {
		if row := awaitLockRow(t, third, key, heldBy("worker")); row.age[0] != '>' {
			t.Errorf("%s: no running proxy has seen the grant, but its age is %s", key, row.age)
		}
	}
	wantText(t, pageOf(third), " worker, through ", ", for &gt;")
}

func TestChangingATTLMakesNoHolder(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	granting, p := startProxy(t, m), startProxy(t, m)
	c := dial(t, granting.Addr)
	for _, l := range renewedLocks {
		runAll(t, c, l.acquire)
	}
	runAll(t, c, [][]string{{"HSET", "session", "user", "someone"}, {"PEXPIRE", "session", lockTTL}})
	granting.Kill()

	operator := dialAs(t, p, "operator")
	runAll(t, operator, [][]string{{"EVAL", renewReadLock, "1", "session", "user", lockTTL}, {"EVAL", renewHashLock, "1", "session", "user", lockTTL}})
	if row := awaitLockRow(t, p, "session", anyRow); row.state != "stored" {
		t.Errorf("a hash with a sliding TTL is listed as a lock: %+v", row)
	}
	for key := range renewedLocks {
		changes := [][]string{
			{"PEXPIRE", key, "610000"}, {"PEXPIRE", key, "620000", "GT"}, {"PEXPIRE", key, "590000", "LT"}, {"EXPIRE", key, "580", "XX"},
			{"EVAL", "return redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]) + 1000)", "1", key},
			{"PERSIST", key}, {"EXPIRE", key, "600", "NX"},
		}
		if key != "hash" && key != "read" {
			changes = append(changes, []string{"GETEX", key, "EX", "700"})
		}
		for _, change := range changes {
			runAll(t, operator, [][]string{change})
			if row := awaitLockRow(t, p, key, anyRow); row.holder != "unknown" {
				t.Errorf("after %q: %+v", change, row)
			}
		}
	}
}

func TestCarriedLockNamesItsHolderOnceItIsExtended(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	do(t, backend.Addr(), acquire("lock:leader", "me", lockTTL)...)
	do(t, backend.Addr(), "EVAL", reentrantLock, "1", "lock:hash", "me", lockTTL)
	p := startWithPatterns(t, m, backend, "lock:*")
	awaitReplyParts(t, p, "REDLOCK STATUS", "Every lock is on the data backend")
	awaitReplyParts(t, p, "REDLOCK MOVE MASTERS", "Locks are on the masters")
	if row := awaitLockRow(t, p, "lock:leader", anyRow); row.holder != "unknown" || row.age != "unknown" {
		t.Errorf("before an extension: %+v", row)
	}
	runAll(t, dialAs(t, p, "leader"), [][]string{extend("lock:leader", "me", lockTTL), {"EVAL", renewHashLock, "1", "lock:hash", "me", lockTTL}})
	for _, key := range []string{"lock:leader", "lock:hash"} {
		if row := awaitLockRow(t, p, key, heldBy("leader")); row.age[0] != '>' {
			t.Errorf("%s was granted on the backend, but its age is %s", key, row.age)
		}
	}
}

func TestTokenHashDependsOnTheQuorum(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	granting, other, foreign := startProxy(t, m), startProxy(t, m), startProxy(t, startMasters(t, 3))
	const runToken = "run:web-3:4711 RANDOM"
	for _, p := range []*harness.Proxy{granting, foreign} {
		runAll(t, dial(t, p.Addr), [][]string{acquire("job", runToken, lockTTL), acquire("short", "1", lockTTL)})
	}
	awaitLockRow(t, granting, "job", func(r lockRow) bool { return strings.HasPrefix(r.holder, "run:web-3:4711 at 127.0.0.1:") })
	hash := awaitLockRow(t, granting, "short", anyRow).token
	granting.Kill()

	job := awaitLockRow(t, other, "job", func(r lockRow) bool { return r.holder == "run:web-3:4711" })
	if got := awaitLockRow(t, other, "short", anyRow).token; got != hash || got == job.token {
		t.Errorf("the token has the hashes %s and %s, and another has %s", hash, got, job.token)
	}
	if got := awaitLockRow(t, foreign, "short", anyRow).token; got == hash {
		t.Errorf("the hash is %s in another quorum too, so anyone can try tokens against it", got)
	}
}

func TestTheReadmesReleaseOfARedissonLock(t *testing.T) {
	t.Parallel()
	var command []string
	for _, b := range blocksOf(t, "../../docs/troubleshooting.md") {
		if strings.Contains(b.lines[0], "hkeys") {
			command = shellWords(b.lines[2])[4:]
		}
	}
	p := startProxy(t, startMasters(t, 3))
	c, waiter := dial(t, p.Addr), dial(t, p.Addr)
	on(t, waiter, "SUBSCRIBE", "redisson_lock__channel:{order:7777}")
	expect(t, c, ":1", "EVAL", reentrantLock, "1", "order:7777", "uuid:1", lockTTL)
	expect(t, c, ":0", command...)
	command[len(command)-1] = "uuid:1"
	expect(t, c, ":1", command...)
	expect(t, c, ":0", "EXISTS", "order:7777")
	if message, err := waiter.Read(); err != nil || !strings.HasSuffix(message, ` "0"]`) {
		t.Errorf("the waiter got %s, %v", message, err)
	}
}
