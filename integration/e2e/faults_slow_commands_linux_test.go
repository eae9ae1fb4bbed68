package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// commandKind is three pipelines on one connection: before, during and after a slowdown.
// Each lists "command -> reply", separated by semicolons. In a command, @ is the key, $ttl the TTL
// under test, and any other $name a script. In a reply, # is a positive integer and … is any text.
type commandKind struct{ before, during, after string }

const (
	takesLock  = "SET @ mine NX PX $ttl -> +OK; "
	holdsLock  = "SET @ mine NX PX 600000 -> +OK; "
	holdsHash  = "EVAL $hold 1 @ 600000 mine -> $-1; "
	isMine     = `GET @ -> "mine"; `
	isFree     = "EXISTS @ -> :0; "
	hasNewTTL  = "EVAL $within 1 @ $ttl -> :1; "
	watchesKey = holdsLock + "WATCH @ -> +OK; " + isMine
)

var kindScripts = map[string]string{
	"$release": releaseScript, "$extend": extendScript, "$hold": holdHash, "$drop": dropHash,
	// The allowance for latency may add up to one timeout.
	"$within": `local left = redis.call('PTTL', KEYS[1]) if left > 0 and left <= ARGV[1] + 1000 then return 1 end return left`,
	"$limit":  `local hits = redis.call('INCR', KEYS[1]) if hits == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return hits`,
	"$count":  `return redis.call('SET', KEYS[1], 'mine', 'NX', 'PX', ARGV[1]) and redis.call('INCR', KEYS[2])`,
	"$both": `if redis.call('EXISTS', KEYS[1], KEYS[2]) > 0 then return 0 end
for _, key in ipairs(KEYS) do redis.call('SET', key, 'mine', 'PX', ARGV[1]) end return 1`,
	"$fair": `local first = redis.call('LPOP', KEYS[2]) redis.call('HSET', KEYS[1], first, 1) redis.call('PEXPIRE', KEYS[1], ARGV[1]) return first`,
	"$new":  `return '@'`,
}

var commandKinds = map[string]commandKind{
	"acquire":     {"", takesLock, isMine + hasNewTTL},
	"denial":      {holdsLock, "SET @ rival NX PX $ttl -> $-1", isMine},
	"read":        {holdsLock, isMine + "PTTL @ -> :#; EXISTS @ -> :1", ""},
	"extend":      {holdsLock, "EVAL $extend 1 @ mine $ttl -> :1", hasNewTTL},
	"pexpire":     {holdsLock, "PEXPIRE @ $ttl -> :1", hasNewTTL},
	"release":     {holdsLock, "EVAL $release 1 @ mine -> :1", isFree},
	"del":         {holdsLock, "DEL @ -> :1", isFree},
	"getdel":      {holdsLock, `GETDEL @ -> "mine"`, isFree},
	"set":         {"", "SET @ mine PX $ttl -> +OK", isMine},
	"overwrite":   {holdsLock, "SET @ next PX $ttl -> +OK", `GET @ -> "next"`},
	"without-ttl": {"", "SETNX @ mine -> :1; PEXPIRE @ $ttl -> :1", hasNewTTL},

	"acquire-get":     {"", takesLock + isMine, isMine},
	"acquire-pttl":    {"", takesLock + "PTTL @ -> :#", isMine},
	"acquire-incr":    {"", "SET @ 7 NX PX $ttl -> +OK; INCR @ -> :8", `GET @ -> "8"; ` + hasNewTTL},
	"acquire-acquire": {"", takesLock + "SET @ rival NX PX $ttl -> $-1", isMine},
	"acquire-release": {"", takesLock + "EVAL $release 1 @ mine -> :1", isFree},
	"acquire-shorten": {"", holdsLock + "PEXPIRE @ $ttl -> :1", hasNewTTL},
	"acquire-watch":   {"", takesLock + "WATCH @ -> +OK; " + isMine, "MULTI -> +OK; DEL @ -> +QUEUED; EXEC -> [:1]"},
	"extend-get":      {holdsLock, "EVAL $extend 1 @ mine $ttl -> :1; " + isMine, hasNewTTL},
	"release-acquire": {holdsLock, "EVAL $release 1 @ mine -> :1; SET @ next NX PX $ttl -> +OK", `GET @ -> "next"`},

	"multi":         {"", "MULTI -> +OK; SETNX @ mine -> +QUEUED; PEXPIRE @ $ttl -> +QUEUED; EXEC -> [:1 :1]", hasNewTTL},
	"watch":         {holdsLock, "WATCH @ -> +OK; " + isMine, ""},
	"watch-acquire": {"WATCH @ -> +OK; " + isFree, "MULTI -> +OK; PSETEX @ $ttl mine -> +QUEUED; EXEC -> [+OK]", isMine},
	"watch-pexpire": {watchesKey, "MULTI -> +OK; PEXPIRE @ $ttl -> +QUEUED; EXEC -> [:1]", hasNewTTL},
	"watch-set":     {watchesKey, "MULTI -> +OK; SET @ mine PX $ttl -> +QUEUED; EXEC -> [+OK]", hasNewTTL},
	"watch-del":     {watchesKey, "MULTI -> +OK; DEL @ -> +QUEUED; EXEC -> [:1]", isFree},

	"hash-acquire": {"", "EVAL $hold 1 @ $ttl mine -> $-1", `HGET @ mine -> "1"`},
	"hash-reenter": {holdsHash, "EVAL $hold 1 @ $ttl mine -> $-1", `HGET @ mine -> "2"`},
	"hash-denial":  {holdsHash, "EVAL $hold 1 @ $ttl rival -> :#", "HLEN @ -> :1"},
	"hash-release": {holdsHash, "EVAL $drop 1 @ mine -> :1", isFree},
	"fair-lock":    {"RPUSH lock:{@} mine next -> :2", `EVAL $fair 2 @ lock:{@} $ttl -> "mine"`, "LLEN lock:{@} -> :1"},
	"counter":      {"INCR @ -> :1", "INCR @ -> :2", `GET @ -> "2"`},
	"rate-limit":   {"", "EVAL $limit 1 @ $ttl -> :1", `GET @ -> "1"`},
	"two-locks":    {"", "EVAL $both 2 @ @:b $ttl -> :1", "EXISTS @ @:b -> :2"},
	"counted-lock": {"", "EVAL $count 2 @ @:n $ttl -> :1", isMine},

	"fenced": {"", "REDLOCK LOCK @ mine $ttl -> :#", isMine},
	"fence":  {holdsLock, "REDLOCK FENCE @ mine -> :#", isMine},
	"queued": {"", "REDLOCK LOCK @ mine $ttl WAIT 20000 -> :#", isMine},
	"waiter": {"SET @ first NX PX 1000 -> +OK", "REDLOCK LOCK @ mine $ttl WAIT 20000 -> :#", isMine},
	"keep":   {holdsLock, "REDLOCK KEEP @ mine $ttl WAIT 100 -> +AGAIN", isMine},

	"blpop":       {"RPUSH @ a b -> :2", `BLPOP @ 20 -> ["@" "a"]`, "LLEN @ -> :1"},
	"blpop-empty": {"", "BLPOP @ 0.1 -> *-1", ""},
	"blmove":      {"RPUSH @ a -> :1", `BLMOVE @ @:to LEFT LEFT 20 -> "a"`, isFree + "LLEN @:to -> :1"},
	"bzpopmin":    {"ZADD @ 1 a -> :1", `BZPOPMIN @ 20 -> ["@" "a" "1"]`, isFree},

	"publish":      {"", "PUBLISH @ released -> :0", ""},
	"subscribe":    {"", `SUBSCRIBE @ -> ["subscribe" "@" :1]`, ""},
	"script-load":  {"", `SCRIPT LOAD $new -> "…"`, ""},
	"keys":         {holdsLock, `KEYS @ -> ["@"]`, ""},
	"scan":         {holdsLock, `SCAN 0 MATCH @ COUNT 1000 -> ["…" […]]`, ""},
	"new-database": {"", "SELECT 5 -> +OK; " + takesLock, isMine},
	"non-lock-key": {"", "INCR data:@ -> :1; " + takesLock, isMine},
}

// kindClient runs the pipelines of one commandKind.
type kindClient struct {
	commandKind
	conn *harness.Conn
	key  string
	ttl  time.Duration
}

func (c *kindClient) parse(pipeline string) (steps []step) {
	for line := range strings.SplitSeq(pipeline, ";") {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		command, want, _ := strings.Cut(line, " -> ")
		args := strings.Fields(strings.ReplaceAll(command, "$ttl", millisOf(c.ttl)))
		for i, arg := range args {
			if script, ok := kindScripts[arg]; ok {
				arg = script
			}
			args[i] = strings.ReplaceAll(arg, "@", c.key)
		}
		steps = append(steps, step{args, strings.ReplaceAll(want, "@", c.key)})
	}
	return steps
}

func (c *kindClient) send(t *testing.T, pipeline string) {
	for _, s := range c.parse(pipeline) {
		c.conn.Queue(s.args...)
	}
	if err := c.conn.Flush(); err != nil {
		t.Errorf("%s: %v", c.key, err)
	}
}

var wildcards = strings.NewReplacer("#", `[1-9]\d*`, "…", ".*")

func matchesReply(want, got string) bool {
	return got == want || regexp.MustCompile("^"+wildcards.Replace(regexp.QuoteMeta(want))+"$").MatchString(got)
}

// receive reports whether all replies were right.
func (c *kindClient) receive(t *testing.T, pipeline string) bool {
	for _, s := range c.parse(pipeline) {
		if got, err := c.conn.Read(); err != nil || !matchesReply(s.want, got) {
			t.Errorf("%s: %s: got %s, %v; want %s", c.key, s.args[0], got, err, s.want)
			return false
		}
	}
	return true
}

func (c *kindClient) run(t *testing.T, pipeline string) bool {
	c.send(t, pipeline)
	return c.receive(t, pipeline)
}

// kindClients run several kinds at once, each on its own connection and key.
type kindClients []*kindClient

func (s *slowSite) prepare(t *testing.T, prefix string, ttl time.Duration, kinds ...string) (clients kindClients) {
	for _, name := range kinds {
		kind, ok := commandKinds[name]
		if !ok {
			t.Fatalf("unknown kind of command: %s", name)
		}
		c := &kindClient{kind, dial(t, s.proxy.Addr), fmt.Sprintf("lock:%s:%s", prefix, name), ttl}
		c.send(t, c.before)
		clients = append(clients, c)
	}
	for _, c := range clients {
		if !c.receive(t, c.before) {
			t.FailNow()
		}
	}
	return clients
}

func (clients kindClients) send(t *testing.T) {
	for _, c := range clients {
		c.send(t, c.during)
	}
}

// check checks the replies, and then the keys whose TTL leaves time for that.
func (clients kindClients) check(t *testing.T) {
	var checks sync.WaitGroup
	for _, c := range clients {
		checks.Go(func() {
			if c.receive(t, c.during) && c.ttl >= 10*time.Second {
				c.run(t, c.after)
			}
		})
	}
	checks.Wait()
}
