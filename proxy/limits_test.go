package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock/masters"
)

// manyLocks makes commands that use n locks.
type manyLocks int

func (n manyLocks) keys() string {
	var b strings.Builder
	for i := range n {
		fmt.Fprint(&b, " lock", i)
	}
	return b.String()
}

func (n manyLocks) eval(script, token string) string {
	return fmt.Sprintf(`EVAL "%s" %d%s %s`, script, n, n.keys(), token)
}

func (n manyLocks) acquire(token string) string {
	return n.eval("for _, k in ipairs(KEYS) do if redis.call('exists', k) == 1 then return 0 end end "+
		"for _, k in ipairs(KEYS) do redis.call('set', k, ARGV[1], 'px', 600000) end return #KEYS", token)
}

// ifHeld runs a command on each lock that the token holds, and counts them.
func (n manyLocks) ifHeld(token, call string) string {
	return n.eval("local n = 0 for _, k in ipairs(KEYS) do if redis.call('get', k) == ARGV[1] then n = n + redis.call("+call+") end end return n", token)
}

func (n manyLocks) release(token string) string { return n.ifHeld(token, "'del', k") }

func wantSameReplies(t *testing.T, ours, redis *realClient, lines ...string) {
	t.Helper()
	want := redis.pipeline(t, lines)
	for i, got := range ours.pipeline(t, lines) {
		if got != want[i] {
			t.Fatalf("step %d, %.120s: got %.200q, want %.200q", i, lines[i], got, want[i])
		}
	}
}

func TestThousandLocksAreTakenAllOrNothing(t *testing.T) {
	const n manyLocks = 1000
	exists, transaction := "EXISTS"+n.keys(), []string{"MULTI"}
	for key := range strings.FieldsSeq(n.keys()) {
		transaction = append(transaction, "SET "+key+" c NX EX 600")
	}
	ours, redis := flushingProxy(t, stage.Unified, threeServers(t)), dialReal(t, startRedis(t))
	wantSameReplies(t, ours, redis, "SET lock999 b NX EX 600", n.acquire("a"), exists, "DEL lock999",
		n.acquire("a"), n.acquire("b"), n.ifHeld("a", "'expire', k, 900"), "DEL lock3", n.release("b"), n.release("a"), exists)
	wantSameReplies(t, ours, redis, append(transaction, "EXEC", n.release("c"))...)
	wantReplies(t, ours, (n+1).acquire("a")+" → -ERR redlock-proxy: this script uses more than 1000 keys", exists+" → :0")
}

func TestThousandLocksMayIncludeAKeyOfTheRegister(t *testing.T) {
	const n manyLocks = 1000
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		c.say("INCR lock7", ":1")
		c.say(n.acquire("a"), ":0")
		c.say("DEL lock7", ":1")
		c.say(n.acquire("a"), ":1000")
		c.say("TTL lock999", ":601") // with the allowance for writing to so many groups
		c.say(n.release("a"), ":1000")
		c.say("EXISTS"+n.keys(), ":0")
	})
}

func TestSmoveAbortsOnlyAWatchOnWhatItChanges(t *testing.T) {
	ours, redis := dialReal(t, serveEmbedded(t)), dialReal(t, startRedis(t))
	for _, watched := range []string{"busy", "idle"} {
		for _, member := range []string{"both", "one"} {
			wantSameReplies(t, ours, redis, "DEL idle busy", "SADD idle both one", "SADD busy both",
				"WATCH "+watched, "SMOVE idle busy "+member, "MULTI", "SCARD busy", "EXEC")
		}
	}
}

func TestPcallDoesNotHideAnUnsupportedCommand(t *testing.T) {
	const probe = `EVAL "redis.call('set', KEYS[1], 'me', 'ex', 600) return redis.pcall(ARGV[1], KEYS[1]).err" 1 lock `
	wantReplies(t, dialReal(t, serveEmbedded(t)),
		probe+"XADD → -ERR redlock-proxy: this script calls 'XADD'", "EXISTS lock → :0",
		probe+"HPEXPIRE → $44\r\nERR Unknown Redis command", "EXISTS lock → :1")
}

func BenchmarkThousandLocks(b *testing.B) {
	const n manyLocks = 1000
	c, acquire, release := dial(b, serveMasters(b, masters.Config{Embedded: 3})), n.acquire("a"), n.release("a")
	for b.Loop() {
		c.send(acquire, release)
		c.want(":1000", ":1000")
	}
}

// signalingRelease releases a lock and wakes a waiter, as python-redis-lock does.
const signalingRelease = `EVAL "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 1 end redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2], 1) ` +
	`redis.call('pexpire', KEYS[2], 1000) redis.call('del', KEYS[1]) return 0" 2 lock signal token`

// The signal is stored after the reply, but must not outlive the second that the script gave it.
func TestReleaseSignalLastsAlmostASecond(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		for range 2 { // the second release finds a signal that is about to expire
			c.say("SET lock token NX EX 600", "+OK")
			c.say(signalingRelease, ":0")
			time.Sleep(850 * time.Millisecond)
			c.say("LLEN signal", ":1")
		}
		time.Sleep(100 * time.Millisecond)
		c.say("LLEN signal", ":0")
	})
}

func TestReleaseSignalPrecedesTheNextCommand(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		for range 300 {
			c.say("SET lock token NX EX 600", "+OK")
			sent(t, c, c.replies, signalingRelease, ":0") // say would wait until the proxy is idle
			c.say("RPUSH signal last", ":2")
			c.say("DEL signal", ":1")
		}
	})
}
