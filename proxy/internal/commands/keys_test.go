package commands

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// stored is a group of keys as it is kept: encoded after every change.
type stored struct {
	group, value []byte
	env          *Env
	published    []Publication
}

// do parses a command and runs it on the keys.
func (s *stored) do(t testing.TB, proto int, args []string) (reply string) {
	t.Helper()
	var c Command
	fault := s.env.Parse(&c, words(args), 0)
	if fault != "" && !c.NeedsKeys() {
		return "-" + fault + "\r\n"
	}
	return s.run(t, proto, &c)
}

func (s *stored) run(t testing.TB, proto int, c *Command) (reply string) {
	t.Helper()
	group, _ := c.Group()
	if len(group) > 0 && string(group) != string(s.group) {
		t.Fatalf("the group is %q", group)
	}
	keys, err := keyspace.Decode(s.group, s.value, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := c.RunOn(scoped(keys), proto)
	if r.Changed {
		s.value = keys.Encode(nil)
	}
	s.published = append(s.published, r.Published...)
	return string(r.Reply)
}

// scoped lets commands use keys of any group, as the keystore does.
func scoped(keys *keyspace.Keys) *keyspace.Keys {
	keys.SetScope(&keyspace.Scope{Use: func([]byte) {}, Write: func([]byte) {}})
	return keys
}

func newStored(group string) *stored {
	env := &Env{Wall: time.Now, DefaultTTL: diffDefaultTTL, Scripts: NewScripts()}
	return &stored{group: []byte(group), env: env}
}

// lockOfHash are scripts for a lock as Redisson keeps it: a hash that says how often each
// holder has it, and a channel for those who wait.
var lockOfHash = map[string]string{
	"lock": `if redis.call('exists', KEYS[1]) == 0 or redis.call('hexists', KEYS[1], ARGV[2]) == 1 then
			redis.call('hincrby', KEYS[1], ARGV[2], 1)
			redis.call('pexpire', KEYS[1], ARGV[1])
			return nil
		end
		return redis.call('pttl', KEYS[1])`,
	"unlock": `if redis.call('hexists', KEYS[1], ARGV[2]) == 0 then return nil end
		if redis.call('hincrby', KEYS[1], ARGV[2], -1) > 0 then
			redis.call('pexpire', KEYS[1], ARGV[1])
			return 0
		end
		redis.call('del', KEYS[1])
		redis.call('publish', KEYS[2], 0)
		return 1`,
	"renew": `if redis.call('hexists', KEYS[1], ARGV[2]) == 1 then return redis.call('pexpire', KEYS[1], ARGV[1]) end return 0`,
	"break": `if redis.call('del', KEYS[1]) == 1 then redis.call('publish', KEYS[2], 0) return 1 end return 0`,
}

func TestLockOfAHashIsLikeRealRedis(t *testing.T) {
	conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
	s := newStored("order")
	call := func(script, who string) []string {
		return []string{"EVAL", lockOfHash[script], "2", "order", "waiters:{order}", "30000", who}
	}
	commands := [][]string{
		call("lock", "a"), call("lock", "b"), call("lock", "a"), call("renew", "b"), call("renew", "a"), {"HGETALL", "order"}, {"TYPE", "order"},
		call("unlock", "b"), call("unlock", "a"), {"HGET", "order", "a"}, {"PTTL", "order"}, call("unlock", "a"), {"EXISTS", "order"}, call("unlock", "a"),
		call("lock", "b"), call("break", "a"), call("break", "a"),
	}
	replies := references(conn, append([][]string{{"FLUSHALL"}}, commands...))[0].replies[1:]
	for i, args := range commands {
		ours, real := s.do(t, 2, args), replies[i]
		if !sameScriptReply(ours, real) {
			t.Errorf("%d %q: %q, a real server says %q", i, args, ours, real)
		}
	}
	released := Publication{Channel: []byte("waiters:{order}"), Payload: []byte("0")}
	if got := s.published; !reflect.DeepEqual(got, []Publication{released, released}) {
		t.Errorf("published: %v", got)
	}
}

func TestWhoNeedsKeys(t *testing.T) {
	env := newStored("").env
	for _, test := range []struct {
		args  []string
		needs bool
		group string // empty if there are several
	}{
		{[]string{"GET", "a"}, false, "a"},
		{[]string{"SET", "x{a}", "1"}, false, "a"},
		{[]string{"HSET", "a", "f", "v"}, true, "a"},
		{[]string{"HSET", "a", "f"}, false, "a"},
		{[]string{"INCR", "{a}:x"}, true, "a"},
		{[]string{"MSET", "{a}:x", "1", "{a}:y", "2"}, true, "a"},
		{[]string{"MSET", "x", "1", "y", "2"}, true, ""},
		{[]string{"EVAL", "return redis.call('get', KEYS[1])", "1", "a"}, false, "a"},
		{[]string{"EVAL", "return redis.call('hget', KEYS[1], 'f')", "1", "a"}, true, "a"},
		{[]string{"EVAL", "return redis.call('hget', '{b}a', 'f')", "0"}, true, "b"},
		{[]string{"EVAL", "return redis.call('hget', KEYS[1], 'f')", "2", "a", "b"}, true, ""},
		{[]string{"EVAL", "return redis.call('xadd', KEYS[1], 'f')", "1", "a"}, false, "a"},
		{[]string{"EVAL", "return redis.call('lpush', KEYS[1], 'x')", "1", "a"}, true, "a"},
		{[]string{"EVAL", signalReset, "2", "a", "{a}w"}, false, "a"},
		{[]string{"EVAL", "redis.call('lpush', KEYS[2], 'x') redis.call('expire', KEYS[2], 5) return redis.call('del', KEYS[1])", "2", "a", "{a}w"}, true, "a"},
		{[]string{"EVAL", "redis.call('lpush', KEYS[2], 'x') return redis.call('del', KEYS[1])", "2", "a", "{a}w"}, true, "a"},
	} {
		var c Command
		fault := env.Parse(&c, words(test.args), 0)
		if c.NeedsKeys() != test.needs || test.needs && fault == "" {
			t.Errorf("%q needs keys: %v, %q", test.args, c.NeedsKeys(), fault)
		}
		if group, ok := c.Group(); string(group) != test.group || ok != (test.group != "") {
			t.Errorf("%q: group %q, %v", test.args, group, ok)
		}
	}
}

func TestWhoCounts(t *testing.T) {
	env := newStored("").env
	semaphore := `if redis.call('get', KEYS[1]) then return 0 end redis.call('set', KEYS[1], ARGV[1]) redis.call('publish', KEYS[2], ARGV[1]) return 1`
	for _, test := range []struct {
		args   []string
		counts bool
	}{
		{[]string{"SET", "a", "5"}, true},
		{[]string{"SET", "a", "x5"}, false},
		{[]string{"SET", "a", "1", "NX", "PX", "30000"}, false},
		{[]string{"SETNX", "a", "1"}, false},
		{[]string{"SET", "a", "1", "XX"}, false},
		{[]string{"GET", "a"}, false},
		{[]string{"GET", "{a}b"}, false},
		{[]string{"EVAL", "redis.call('publish', KEYS[2], 1) return redis.call('del', KEYS[1])", "2", "a", "c:{a}"}, false},
		{[]string{"EVAL", "return redis.call('mset', KEYS[1], 'x', KEYS[2], 'y')", "2", "a", "{a}b"}, false},
		{[]string{"EVAL", semaphore, "2", "a", "{a}c", "5"}, true},
		{[]string{"EVAL", semaphore, "2", "a", "{a}c", "token"}, false},
		{[]string{"EVAL", strings.Replace(semaphore, "ARGV[1])", "ARGV[1], 'px', 5000)", 1), "2", "a", "{a}c", "5"}, true},
		{[]string{"EVAL", "return redis.call('set', KEYS[1], ARGV[1], 'px', 5000)", "1", "a", "5"}, false},
	} {
		var c Command
		if fault := env.Parse(&c, words(test.args), 0); fault != "" || c.Counts() != test.counts {
			t.Errorf("%q counts: %v, %q", test.args, c.Counts(), fault)
		}
	}
}

func TestTransactionOnKeysIsLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	queue := [][]string{
		{"HSET", "a", "f", "1", "g", "2"}, {"HGETALL", "a"}, {"INCR", "a"}, {"INCR", "{a}n"}, {"PUBLISH", "c", "m"}, {"PING"}, {"ECHO", "x"},
		{"ZADD", "{a}z", "1.5", "x", "2", "y"}, {"ZRANGE", "{a}z", "0", "-1", "WITHSCORES"}, {"ZSCORE", "{a}z", "x"}, {"GET", "{a}none"},
		{"EVAL", "return {redis.call('hget', KEYS[1], 'f'), redis.call('zscore', KEYS[2], 'x'), redis.call('hgetall', KEYS[1])}", "2", "a", "{a}z"},
		{"EVAL", "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])", "2", "{a}n", "a"}, {"GET", "{a}n"},
		{"EVAL", "redis.setresp(3) return {redis.call('zscore', KEYS[2], 'x'), redis.call('get', '{a}none') == nil}", "2", "a", "{a}z"},
	}
	for _, proto := range []int{2, 3} {
		s := newStored("a")
		var c Command
		var queued [][][]byte
		for _, args := range queue {
			queued = append(queued, words(args))
		}
		if fault := s.env.Transaction(&c, queued, nil, 0); fault == "" || !c.NeedsKeys() {
			t.Fatalf("%q, %v", fault, c.NeedsKeys())
		}
		ours := s.run(t, proto, &c)
		conn := realredis.Dial(t, addr, proto)
		real := conn.Do(slices.Concat([][]string{{"FLUSHALL"}, {"MULTI"}}, queue, [][]string{{"EXEC"}})...)
		if want := oracle.Identify(t, conn).Reconcile(ours, real[len(real)-1]); ours != want {
			t.Errorf("RESP%d:\n%q, a real server says\n%q", proto, ours, want)
		}
	}
}

func TestWatchedKeys(t *testing.T) {
	for _, test := range []struct {
		before, meanwhile string
		done              bool
	}{
		{"HSET a f 1", "", true},
		{"HSET a f 1", "PEXPIRE a 5000", true},
		{"HSET a f 1", "HSET a f 2", false},
		{"HSET a f 1", "DEL a", false},
		{"SET a 1", "APPEND a 1", false},
		{"DEL a", "INCR {a}n", true},
		{"DEL a", "HSET a f 1", false},
	} {
		s := newStored("a")
		s.do(t, 2, strings.Fields(test.before))
		keys, _ := keyspace.Decode(s.group, s.value, 0, nil)
		watched := []Watched{{Key: []byte("a"), Print: keys.Print([]byte("a"))}}
		if test.meanwhile != "" {
			s.do(t, 2, strings.Fields(test.meanwhile))
		}
		var c Command
		s.env.Transaction(&c, [][][]byte{words([]string{"HSET", "{a}x", "f", "1"})}, watched, 0)
		if got := s.run(t, 2, &c); got != map[bool]string{true: "*1\r\n:1\r\n", false: "*-1\r\n"}[test.done] {
			t.Errorf("%s, %s: %q", test.before, test.meanwhile, got)
		}
	}
}

func TestNothingIsWrittenOverAGroup(t *testing.T) {
	env := newStored("").env
	env.Groups = true
	for _, command := range []string{"SET a 1", "DEL a b", "PEXPIRE a 1000", "SET a 1 XX", "GETDEL a", "SETEX a 5 x"} {
		var c Command
		if fault := env.Parse(&c, words(strings.Fields(command)), 0); fault != "" {
			t.Fatal(fault)
		}
		for i := range c.Swaps {
			if c.Swaps[i].Wrong.Effect != redlock.Keep {
				t.Errorf("%s: %+v", command, c.Swaps[i].Wrong)
			}
		}
	}
	for _, text := range []string{"return redis.call('del', KEYS[1])", "redis.call('set', KEYS[1], 1) return 2", "return redis.call('pexpire', KEYS[1], 50)"} {
		var c Command
		if fault := env.Parse(&c, words([]string{"EVAL", text, "1", "a"}), 0); fault != "" || c.Swaps[0].Wrong.Effect > redlock.Learn {
			t.Errorf("%s: %q, %+v", text, fault, c.Swaps[0].Wrong)
		}
	}
}

func TestLongestTTLHoldsForKeysOfAllTypes(t *testing.T) {
	s := newStored("h")
	s.env.MaxTTL = 60_000
	for _, step := range []struct {
		command []string
		want    string
	}{
		{[]string{"HSET", "h", "a", "1"}, ":1"},
		{[]string{"EXPIRE", "h", "61"}, "-ERR TTL of 61000 ms is longer than this proxy's --max-ttl of 60000 ms"},
		{[]string{"EVAL", `redis.call('hset', KEYS[1], 'a', 2) return redis.call('pexpire', KEYS[1], 60001)`, "1", "h"}, "-ERR TTL of 60001 ms"},
		{[]string{"HGET", "h", "a"}, "$1\r\n1"},
		{[]string{"EXPIRE", "h", "60"}, ":1"},
	} {
		if got := s.do(t, 2, step.command); !strings.HasPrefix(got, step.want) {
			t.Errorf("%q: got %q, want %q", step.command, got, step.want)
		}
	}
}

func TestWhatOnlyLooks(t *testing.T) {
	env := newStored("").env
	sha, _ := env.Scripts.Load([]byte("return redis.call('hset', KEYS[1], 'f', 1)"))
	for command, looks := range map[string]bool{
		"HGET a f": true, "HSET a f 1": false, "GET a": true, "INCR a": false, "EVALSHA " + sha + " 1 a": false, "EVALSHA_RO " + sha + " 1 a": true,
		"EVAL return 1 a": false, "PTTL a": true,
	} {
		var c Command
		env.Parse(&c, words(strings.Fields(command)), 0)
		if c.OnlyLooks() != looks {
			t.Errorf("%s only looks: %v", command, !looks)
		}
	}
}
