package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

func isFrozen(t *testing.T, r *harness.Redis, key string) bool {
	t.Helper()
	return do(t, r.Addr(), "HEXISTS", key, "promised") == ":1"
}

// adoptedState holds keys that the register has taken over from Redlock.
func adoptedState() []storedState {
	overwritten := func(name string, db int) storedState {
		s := storedLock(name, db, "mine")
		s.store = []string{"SET @ first NX PX 600000 -> +OK", "SET @ mine PX 600000 -> +OK"}
		return s
	}
	return []storedState{
		overwritten("lock:overwritten", 0),
		overwritten("{tag}:lock:overwritten", 0),
		overwritten("lock:overwritten", 3),
		storedValue("lock:counter", 0, []string{"SETNX @ 10 -> :1", "DECR @ -> :9"}, "INCR @ -> :10", "DECR @ -> :9", "SETNX @ 0 -> :0"),
		storedValue("lock:moved", 0, []string{"RPUSH @:from a -> :1", `RPOPLPUSH @:from @ -> "a"`}, "LLEN @ -> :1", "EXISTS @:from -> :0"),
		{name: "lock:consumed", store: []string{"SETNX @ once -> :1", `GETDEL @ -> "once"`}, verify: []string{"EXISTS @ -> :0"}},
	}
}

// refreeze puts a copy of a lock into a key, if the master has frozen that.
func refreeze(t *testing.T, r *harness.Redis, db, key, token string) {
	t.Helper()
	c := dial(t, r.Addr())
	expect(t, c, "+OK", "SELECT", db)
	if on(t, c, "HEXISTS", key, "promised") == ":1" {
		on(t, c, "HSET", key, "copy", token, "tag", "0", "ends", fmt.Sprint(time.Now().Add(time.Minute).UnixMilli()))
	}
}

func TestAdoptedKeysSurviveReplacingAllMasters(t *testing.T) {
	t.Parallel()
	m, stored := startMasters(t, 6), inventory{kinds: adoptedState()}
	first := startProxy(t, m[:3])
	stored.store(t, first)
	first.Kill()
	for _, r := range m[:3] { // as if the proxy had died before it deleted the adopted copies
		refreeze(t, r, "0", "lock:overwritten:0", "first")
		refreeze(t, r, "3", "lock:overwritten:0", "first")
	}
	p := startProxy(t, m)
	for i, old := range m[:3] {
		change(t, p.Addr, "REPLACE", old.Addr(), m[3+i].Addr())
		waitVoting(t, p, m[3+i])
		old.Kill()
	}
	p.Kill()
	last := startReady(t, binary, m[3:])
	waitUpgrade(t, last, "done")
	stored.verify(t, last)
	stored.removeLast(t, last)
}

func TestAdoptedKeysAreCarried(t *testing.T) {
	t.Parallel()
	backend, stored := startRedis(t), inventory{kinds: adoptedState()}
	p := startReady(t, binary, startMasters(t, 3), dataBackendFlags(backend)...)
	stored.store(t, p)
	for _, to := range []string{"DATA", "MASTERS"} {
		noError(t, moved(t, p.Addr, to))
		stored.verify(t, p)
	}
	expectPart(t, do(t, backend.Addr(), "KEYS", "lock:*"), "[]")
	stored.removeLast(t, p)
}

func TestAdoptedLockIsListedWithItsHolder(t *testing.T) {
	t.Parallel()
	p := startProxy(t, startMasters(t, 3))
	c := dial(t, p.Addr)
	for _, key := range []string{"{tag}reused", "consumed"} {
		expect(t, c, ":1", "SETNX", key, "once")
		expect(t, c, `"once"`, "GETDEL", key)
	}
	fence := strings.TrimPrefix(on(t, c, "REDLOCK", "LOCK", "{tag}reused", "secret-token", lockTTL), ":")
	locks := do(t, p.Addr, "REDLOCK", "LOCKS")
	for text, want := range map[string]bool{
		"{tag}reused": true, c.LocalAddr().String(): true, fence: true, "consumed": false, "secret-token": false,
	} {
		if strings.Contains(locks, text) != want {
			t.Errorf("got %s, want it to contain %q: %v", locks, text, want)
		}
	}
}

// A list without a TTL is stored, although the script otherwise looks like one that wakes a waiter.
func TestScriptStoresAListWithoutATTL(t *testing.T) {
	t.Parallel()
	const push = "redis.call('del',KEYS[2])redis.call('lpush',KEYS[2],1)return(redis.call('del',KEYS[1]))"
	const afterRead = "if(#(redis.call('get',KEYS[1])or'')==3)then(function()" + push + "end)()return(1)end"
	m := startMasters(t, 3)
	a, b := dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr)
	for i, commands := range []string{"MULTI; EVAL " + push + " 2 lock# list#; EXEC", "WATCH lock#; MULTI; EVAL " + push + " 2 lock# list#; EXEC", "EVAL " + afterRead + " 2 lock# list#"} {
		name := strings.NewReplacer("lock#", fmt.Sprint("lock", i), "list#", fmt.Sprint("list", i)).Replace
		expectReplies(t, a, name("SET lock# abc NX PX 60000; "+commands), "[^-]*:1>?")
		expectReplies(t, b, name("EXISTS lock#; PTTL list#; DEL list#"), ":0 :-1 :1")
	}
}
