package proxy

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// afterListing calls a script that first lists the keys held:* into the variable names.
func afterListing(statements string) string {
	return evalOf("local names = redis.call('keys', 'held:*') "+statements, "0")
}

// withHeldKeys runs f with a string lock and a hash that match held:*, and some keys that do not.
func withHeldKeys(t *testing.T, f func(c unifiedClient)) {
	withUnified(t, 0, func(_ *testing.T, c, _ unifiedClient) {
		c.sayEach("SET held:a t NX PX 60000", "+OK", "HSET held:h f 1", ":1", "SET other t NX PX 60000", "+OK",
			"SADD set a b", ":2", "ZADD zset 1 a 2 b", ":2", "RPUSH list a b", ":2")
		f(c)
	})
}

// exec runs a transaction, and returns the reply to EXEC on one line.
func (c unifiedClient) exec(commands ...string) string {
	c.say("MULTI", "+OK")
	for _, command := range commands {
		c.say(command, "+QUEUED")
	}
	return strings.Join(strings.Fields(c.do("EXEC")), " ")
}

func TestScriptThatCallsKeysMayNotAdd(t *testing.T) {
	for name, write := range map[string]string{
		"lock":                 "redis.call('set', 'held:new', 't', 'px', 60000)",
		"key elsewhere":        "redis.call('set', 'new', 't', 'px', 60000)",
		"existing key":         "redis.call('sadd', 'set', 'c')",
		"caught":               "redis.pcall('hset', 'held:new', 'f', 1)",
		"before an error":      "redis.call('set', 'held:new', 't', 'px', 60000) error('stop')",
		"list in the pattern":  "redis.call('rpush', 'held:new', 't')",
		"signal":               "redis.call('del', 'held:new') redis.call('lpush', 'held:new', 1) redis.call('expire', 'held:new', 1)",
		"move into pattern":    "redis.call('rpoplpush', 'list', 'held:new')",
		"rename":               "redis.call('rename', 'held:a', 'held:new')",
		"deleted, listed key":  "redis.call('del', 'held:a') redis.call('set', 'held:a', 'u')",
		"one of several names": "redis.call('mset', 'held:a', 'u', 'held:new', 'u')",
	} {
		t.Run(name, func(t *testing.T) {
			withHeldKeys(t, func(c unifiedClient) {
				if got := c.do(afterListing("redis.call('del', 'other') " + write)); !strings.HasPrefix(got, "-ERR redlock-proxy: this script calls KEYS and adds to") {
					c.t.Errorf("got %q, want a refusal", got)
				}
				c.sayEach("EXISTS held:new new", ":0", "EXISTS other held:a", ":2", "SCARD set", ":2", "LLEN list", ":2")
			})
		})
	}
}

func TestScriptThatCallsKeysMayCleanUp(t *testing.T) {
	for name, tt := range map[string]struct{ write, check, want string }{
		"delete":           {"redis.call('del', unpack(names))", "EXISTS held:a held:h", ":0"},
		"remove":           {"redis.call('srem', 'set', 'a')", "SCARD set", ":1"},
		"trim":             {"redis.call('zremrangebyscore', 'zset', 0, 1)", "ZCARD zset", ":1"},
		"pop":              {"redis.call('lpop', 'list') redis.call('spop', 'set') redis.call('zpopmin', 'zset')", "LLEN list", ":1"},
		"set a TTL":        {"redis.call('expire', 'set', 90)", "TTL set", ":90"},
		"remove a TTL":     {"redis.call('persist', 'set') redis.call('getex', 'other', 'ex', 90)", "TTL other", ":90"},
		"push elsewhere":   {"redis.call('rpush', 'queue', unpack(names))", "LLEN queue", ":2"},
		"move elsewhere":   {"redis.call('rpoplpush', 'list', 'queue')", "LLEN queue", ":1"},
		"listed string":    {"redis.call('set', 'held:a', 'long', 'px', 60000)", "STRLEN held:a", ":4"},
		"listed hash":      {"redis.call('hset', 'held:h', 'g', 1)", "HLEN held:h", ":2"},
		"branch not taken": {"if not redis.call('get', 'other') then redis.call('set', 'new', 1) end", "EXISTS new", ":0"},
	} {
		t.Run(name, func(t *testing.T) {
			withHeldKeys(t, func(c unifiedClient) {
				c.sayEach(afterListing(tt.write+" return #names"), ":2", tt.check, tt.want)
			})
		})
	}
}

// A listed lock can be released before the script runs. A write with XX then adds nothing.
func TestWriteThatLeavesAKeyAbsentAddsNothing(t *testing.T) {
	withHeldKeys(t, func(c unifiedClient) {
		const renewAll = "for _, name in ipairs(names) do redis.call('set', name, 'long', 'xx', 'px', 60000) end "
		c.sayEach(afterListing("redis.call('del', 'held:h') "+renewAll+"return #names"), ":2", "STRLEN held:a", ":4", "EXISTS held:h", ":0")
		if got, want := c.exec("KEYS held:new", "RPUSHX held:new t", "SREM set a"), "*3 *0 :0 :1"; got != want {
			c.t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestScriptMayAddInABranchWithoutKeys(t *testing.T) {
	const script = "if redis.call('set', KEYS[1], 't', 'nx', 'px', 60000) then return {ok='taken'} end return #redis.call('keys', 'held:*')"
	withHeldKeys(t, func(c unifiedClient) {
		c.sayEach(evalOf(script, "1 held:b"), "+taken", evalOf(script, "1 held:b"), ":3")
		c.say(evalOf(script, "1 held:h"), ":3")
	})
}

func TestKeysShowsItsOwnDeletes(t *testing.T) {
	withHeldKeys(t, func(c unifiedClient) {
		c.say(afterListing("redis.call('hdel', 'held:h', 'f') return #redis.call('keys', 'held:*')"), ":1")
		c.say("SET held:b t NX PX 60000", "+OK")
		c.say(evalOf("redis.call('del', KEYS[1]) return #redis.call('keys', 'held:*')", "1 held:b"), ":1")
		if got, want := c.exec("SREM set a", "DEL held:a", "KEYS held:*"), "*3 :1 :1 *0"; got != want {
			c.t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestTransactionThatCallsKeysMayNotAdd(t *testing.T) {
	withHeldKeys(t, func(c unifiedClient) {
		for _, commands := range [][]string{
			{"SET held:new t NX PX 60000", "KEYS held:*"},
			{"SET held:new t NX PX 60000", "KEYS held:*", "DEL held:new"},
			{"HSET held:new f 1", "KEYS held:*"},
			{"KEYS held:*", evalOf("return redis.call('incr', KEYS[1])", "1 held:new")},
		} {
			if got := c.exec(commands...); !strings.HasPrefix(got, "-EXECABORT") || !strings.Contains(got, "calls KEYS and adds to") {
				c.t.Errorf("%q: got %q, want a refusal", commands, got)
			}
			c.say("EXISTS held:new", ":0")
		}
	})
}

func TestKeysIsLimitedToOneDatabase(t *testing.T) {
	withHeldKeys(t, func(c unifiedClient) {
		if got := c.do(afterListing("redis.call('select', 1) return #redis.call('keys', 'held:*')")); !strings.Contains(got, "more than one database") {
			c.t.Errorf("got %q, want a refusal", got)
		}
	})
}

func TestConcurrentCleanupsQueueAJobOnce(t *testing.T) {
	const requeue = "for _, name in ipairs(redis.call('keys', 'job:*')) do redis.call('del', name) redis.call(%s, 'queue', name) end return 1"
	for name, call := range map[string]string{
		"named in the text":    evalOf(fmt.Sprintf(requeue, "ARGV[1] and 'lpush' or 'rpush'"), "0"),
		"named in an argument": evalOf(fmt.Sprintf(requeue, "ARGV[1]"), "0 RPUSH"),
	} {
		t.Run(name, func(t *testing.T) {
			countRounds(t, func(c roundCounter) {
				c.a.say("SET job:1 worker NX PX 60000", "+OK")
				c.clock.until.Store(int64(c.clock.Now() + time.Millisecond)) // both list the job before either runs
				c.a.send(call)
				c.b.send(call)
				synctest.Wait()
				c.a.answered(":1", 0)
				c.b.answered(":1", 0)
				c.a.say("LLEN queue", ":1")
			})
		})
	}
}

// The slower cleanup finds the first job gone, and takes the next one.
func TestConcurrentCleanupsTakeDifferentJobs(t *testing.T) {
	const requeueFirst = "local name = redis.call('keys', ARGV[1])[1] redis.call('del', name) redis.call('rpush', KEYS[1], name) return 1"
	for name, prefix := range map[string]string{"several groups": "", "one group": "{app}"} {
		t.Run(name, func(t *testing.T) {
			countRounds(t, func(c roundCounter) {
				first, second, queue := prefix+"job:1", prefix+"job:2", prefix+"queue"
				c.a.sayEach("SET "+first+" worker NX PX 60000", "+OK", "SET "+second+" worker NX PX 60000", "+OK")
				call := evalOf(requeueFirst, "1 "+queue+" "+prefix+"job:*")
				c.clock.until.Store(int64(c.clock.Now() + time.Millisecond)) // both list the jobs before either runs
				c.a.send(call)
				c.b.send(call)
				synctest.Wait()
				c.a.answered(":1", 0)
				c.b.answered(":1", 0)
				c.a.sayEach("LLEN "+queue, ":2", "LPOS "+queue+" "+second, ":1", "EXISTS "+first+" "+second, ":0")
			})
		})
	}
}

// The keys that the slower cleanup skips and those that it uses exceed the limit together.
func TestSkippedKeysDoNotCountTowardTheLimit(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		for i := range 999 {
			c.a.say(fmt.Sprintf("SET held:%d t NX PX 60000", i), "+OK")
		}
		call := afterListing("for i = 1, math.min(500, #names) do redis.call('del', names[i]) redis.call('srem', 'index', names[i]) " +
			"redis.call('rpush', 'queue', names[i]) end return 1")
		c.clock.until.Store(int64(c.clock.Now() + time.Millisecond)) // both list the jobs before either runs
		c.a.send(call)
		c.b.send(call)
		synctest.Wait()
		c.a.answered(":1", 0)
		c.b.answered(":1", 0)
		c.a.sayEach("LLEN queue", ":999", afterListing("return #names"), ":0")
	})
}

func TestScriptThatPushesReadsOnlyTheListedKeysThatItUses(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		const keys = 999
		for i := range keys {
			c.a.say(fmt.Sprintf("SET held:%d t NX PX 60000", i), "+OK")
		}
		before := c.r.Stats.Rounds.Load()
		c.a.say(afterListing("redis.call('rpush', 'counts', #names) return #names"), ":999")
		if rounds := c.r.Stats.Rounds.Load() - before; rounds >= keys {
			t.Errorf("counting %d keys took %d rounds", keys, rounds)
		}
		c.a.say(afterListing("redis.call('del', names[1]) redis.call('srem', 'index', names[1]) redis.call('lpush', 'queue', names[1]) return #names"), ":999")
		c.a.say(afterListing("for i = 1, 60 do redis.call('lpush', 'queue:' .. i, names[i]) end return #names"), ":998")
		c.a.sayEach("EXISTS held:0", ":0", "LLEN queue", ":1", "LLEN queue:60", ":1")
	})
}

// A key that is not loaded looks absent, so refusing the first write to one would reveal one key per run.
func TestScriptWritesManyListedKeysInFewRuns(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		const keys = 60
		for i := range keys {
			c.a.say(fmt.Sprintf("HSET held:%d f 1", i), ":1")
		}
		script := afterListing("for _, name in ipairs(names) do redis.call('hset', name, 'g', 1) end return #names")
		if steps := c.sequentialSteps(func() { c.a.say(script, fmt.Sprint(":", keys)) }); steps >= keys {
			t.Errorf("%d keys took %d steps", keys, steps)
		}
	})
}
