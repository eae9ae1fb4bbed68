package e2e

import (
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// storedState is a kind of state that must survive a change of version. Each step has the
// form "COMMAND -> reply", and @ stands for a key.
type storedState struct {
	name   string
	db     int
	store  []string
	verify []string // leaves the state as it was
	remove []string
}

func storedLock(name string, db int, token string) storedState {
	return storedState{
		name: name, db: db,
		store: []string{"SET @ " + token + " NX PX 600000 -> +OK"},
		verify: []string{
			"GET @ -> " + strconv.Quote(token), "SET @ rival NX PX 600000 -> $-1", "SET @ " + token + " NX PX 600000 -> $-1",
			"ttl-within @ 300 610 -> :1", "release @ rival -> :0", "extend @ " + token + " -> :1",
		},
		remove: []string{"release @ " + token + " -> :1"},
	}
}

func storedValue(name string, db int, store []string, verify ...string) storedState {
	return storedState{name: name, db: db, store: store, verify: verify, remove: []string{"DEL @ -> :1"}}
}

func storedLocks() []storedState {
	return []storedState{
		storedLock("lock", 0, "mine"),
		storedLock("constant", 0, "1"),
		storedLock("binary", 0, strings.Repeat("\x00\xff\r\n", 40)),
		storedLock("{tagged}", 0, "mine"),
		storedLock("lock", 3, "three"),
		storedLock("lock", 15, "fifteen"),
	}
}

// storedHashLock is a re-entrant lock like Redisson's, which its owner holds twice.
func storedHashLock(name string) storedState {
	return storedState{
		name:  name,
		store: []string{"hash-acquire @ mine -> :1", "hash-acquire @ mine -> :1"},
		verify: []string{
			"hash-acquire @ rival -> :0", "ttl-within @ 300 610 -> :1", "hash-release @ rival -> $-1",
			"hash-extend @ rival -> :0", "hash-extend @ mine -> :1",
		},
		remove: []string{"hash-release @ mine -> :0", "hash-release @ mine -> :1"},
	}
}

// storedSemaphore is a sorted set whose two permits are both taken.
func storedSemaphore(name string) storedState {
	return storedState{
		name:   name,
		store:  []string{"permit-acquire @ a -> :1", "permit-acquire @ b -> :1"},
		verify: []string{"permit-acquire @ rival -> :0", "ttl-within @ 300 610 -> :1", "permit-extend @ rival -> :0", "permit-extend @ a -> :1"},
		remove: []string{"ZREM @ a -> :1", "ZREM @ b -> :1"},
	}
}

// firstReleaseState has only strings. That release gives a lock without a TTL 24 hours.
func firstReleaseState() []storedState {
	return append(storedLocks(), storedValue("no-ttl", 0, []string{"SETNX @ mine -> :1"},
		`GET @ -> "mine"`, "SETNX @ rival -> :0", "ttl-within @ 86000 87000 -> :1"))
}

func format3State() []storedState {
	return append(storedLocks(),
		storedHashLock("hash-lock"), storedHashLock("{tagged}hash-lock"), storedSemaphore("semaphore"),
		storedValue("no-ttl", 0, []string{"SETNX @ mine -> :1"}, `GET @ -> "mine"`, "SETNX @ rival -> :0", "TTL @ -> :-1"),
		storedValue("hash", 0, []string{"HSET @ owner 1 mode write -> :2", "EXPIRE @ 600 -> :1"},
			`HMGET @ owner mode -> ["1" "write"]`, "HINCRBY @ owner 1 -> :2", "HINCRBY @ owner -1 -> :1",
			"ttl-within @ 300 610 -> :1", "SET @ rival NX PX 1000 -> $-1"),
		storedValue("{tagged}hash", 3, []string{"HSET @ owner 1 -> :1"}, `HGETALL @ -> ["owner" "1"]`, "TTL @ -> :-1"),
		storedValue("counter", 0, []string{"INCRBY @ 41 -> :41"}, `GET @ -> "41"`, "INCR @ -> :42", "DECR @ -> :41"),
		storedValue("counter", 15, []string{"INCR @ -> :1", "EXPIRE @ 600 -> :1"}, `GET @ -> "1"`, "ttl-within @ 300 610 -> :1"),
		storedValue("list", 0, []string{"RPUSH @ a b -> :2"}, `LRANGE @ 0 -1 -> ["a" "b"]`, "RPUSH @ c -> :3", `RPOP @ -> "c"`),
		storedValue("set", 0, []string{"SADD @ a b -> :2"}, "SCARD @ -> :2", "SREM @ a -> :1", "SADD @ a b -> :1"),
		storedValue("zset", 0, []string{"ZADD @ 2 b 1.5 a -> :2"}, `ZRANGE @ 0 -1 WITHSCORES -> ["a" "1.5" "b" "2"]`),
		storedState{name: "deleted", store: []string{"INCR @ -> :1", "DEL @ -> :1"}, verify: []string{"EXISTS @ -> :0"}},
	)
}

func format4State() []storedState {
	token := storedValue("token", 0, []string{"SET @ once EX 600 -> +OK"}, `GET @ -> "once"`, "ttl-within @ 300 610 -> :1")
	claimed := storedState{name: "claimed", store: []string{"SET @ once EX 600 -> +OK", "DEL @ -> :1"}, verify: []string{"GETDEL @ -> $-1"}}
	return append(append(format3State(), adoptedState()...), token, claimed)
}

// storedWatchedLock is a lock with a mark of WATCH. It needs --consensus-keys 'consensus:*'.
func storedWatchedLock() storedState {
	s := storedLock("consensus:watched", 0, "mine")
	s.store = append(s.store, "WATCH @ -> +OK")
	return s
}

// run sends steps to a proxy. Each generation has its own key.
func (s storedState) run(t *testing.T, p *harness.Proxy, generation int, steps ...string) {
	t.Helper()
	c := dial(t, p.Addr)
	defer func() { _ = c.Close() }()
	expect(t, c, "+OK", "SELECT", strconv.Itoa(s.db))
	for _, step := range steps {
		command, want, _ := strings.Cut(strings.ReplaceAll(step, "@", s.name+":"+strconv.Itoa(generation)), " -> ")
		expect(t, c, want, expandStep(strings.Split(command, " "))...)
	}
}

// expandStep replaces the lower-case shorthands with scripts.
func expandStep(args []string) []string {
	const renew = "return redis.call('pexpire', KEYS[1], 600000)"
	eval := func(script string) []string { return append([]string{"EVAL", script, "1"}, args[1:]...) }
	switch args[0] {
	case "release":
		return release(args[1], args[2])
	case "extend":
		return extend(args[1], args[2], "600000")
	case "ttl-within":
		return eval("local s = redis.call('ttl', KEYS[1]) return s >= tonumber(ARGV[1]) and s <= tonumber(ARGV[2]) and 1 or {s}")
	case "hash-acquire":
		return eval(`if redis.call('exists', KEYS[1]) == 1 and redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end
			redis.call('hincrby', KEYS[1], ARGV[1], 1) ` + renew)
	case "hash-extend":
		return eval("if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end " + renew)
	case "hash-release":
		return eval(dropHash)
	case "permit-acquire":
		return eval("if redis.call('zcard', KEYS[1]) >= 2 then return 0 end redis.call('zadd', KEYS[1], 1, ARGV[1]) " + renew)
	case "permit-extend":
		return eval("if not redis.call('zscore', KEYS[1], ARGV[1]) then return 0 end " + renew)
	}
	return args
}

// regrantedLock is a fenced lock that is granted repeatedly with the same client token.
type regrantedLock struct {
	key  string
	last int64 // fencing token
}

// verify checks that the grant has kept its fencing token.
func (l *regrantedLock) verify(t *testing.T, p *harness.Proxy) {
	t.Helper()
	expect(t, dial(t, p.Addr), ":"+strconv.FormatInt(l.last, 10), "REDLOCK", "FENCE", l.key, "mine")
}

// regrant releases and acquires the lock through one proxy, and checks that another one
// gives the new grant a larger fencing token.
func (l *regrantedLock) regrant(t *testing.T, granter, fencer *harness.Proxy) {
	t.Helper()
	c := dial(t, granter.Addr)
	if l.last != 0 {
		expect(t, c, ":1", release(l.key, "mine")...)
	}
	expect(t, c, "+OK", acquire(l.key, "mine", "600000")...)
	l.wantLargerToken(t, fencer)
}

// wantLargerToken checks that the lock's fencing token has grown, and remembers it.
func (l *regrantedLock) wantLargerToken(t *testing.T, fencer *harness.Proxy) {
	t.Helper()
	l.wantTokenFrom(t, fencer, l.last+1)
}

// wantTokenFrom checks that the lock's fencing token is at least a number, and remembers it.
func (l *regrantedLock) wantTokenFrom(t *testing.T, fencer *harness.Proxy, least int64) {
	t.Helper()
	reply := do(t, fencer.Addr, "REDLOCK", "FENCE", l.key, "mine")
	next, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
	if err != nil || next < least {
		t.Fatalf("REDLOCK FENCE %s: got %s, want at least %d", l.key, reply, least)
	}
	l.last = next
}
