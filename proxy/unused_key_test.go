package proxy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
)

// acquireOr is a script that acquires the hash lock k#, and makes a call if that is held.
func acquireOr(call string) string {
	return `EVAL "if redis.call('exists',KEYS[1]) == 0 then return redis.call('hset',KEYS[1],'me',1) end return ` + call + `" 1 k#`
}

// readThen is a script that begins with a Redlock round, because it needs the value of the string s#.
// It returns one expression if that value is a large number, and another if it is small.
func readThen(large, small string) string {
	return `EVAL "local v = redis.call('get',KEYS[1]) if not v then return 0 end ` +
		`if tonumber(v) > 5 then return ` + large + ` end return ` + small + `" 1 s#`
}

const countDenial = "redis.call('incr','denied')"

// sequentialSteps returns how many steps a pipeline waits for, one after the other. A step is a Redlock
// operation, or a round of the register that is followed by a run of its commands.
func sequentialSteps(t *testing.T, before, commands []string, consensusKeys ...string) (steps int) {
	const step = time.Millisecond
	countRounds(t, func(c roundCounter) {
		c.delayVotes(func() time.Duration { return time.Duration(c.clock.delay.Load()) })
		c.a.oneByOne(before...)
		c.clock.delay.Store(int64(step))
		defer c.clock.delay.Store(0)
		began := time.Now()
		if replies := c.pipe(commands...); slices.ContainsFunc(replies, func(r string) bool { return r[0] != ':' }) {
			t.Errorf("got %q, want integers", replies)
		}
		steps = int(time.Since(began) / step)
	}, consensusKeys...)
	return steps
}

func TestUnusedKeyDoesNotQueuePipelinedScripts(t *testing.T) {
	const batches = 2 // admission control can hold back the calls after the first 64
	limit := batches * sequentialSteps(t, nil, numbered(1, acquireOr("0")))
	for _, call := range []string{"0", countDenial} {
		if got := sequentialSteps(t, nil, numbered(100, acquireOr(call))); got > limit {
			t.Errorf("100 calls that could return %s took %d steps, want at most %d", call, got, limit)
		}
	}
}

func TestUnusedKeyDoesNotQueueScriptsThatBeginWithRedlock(t *testing.T) {
	const calls = 50 // which admission control passes at once
	small := numbered(calls, "SET s# 1 NX EX 60")
	for name, script := range map[string]string{
		"reads":                 readThen(countDenial, "1"),
		"writes":                readThen(countDenial, "redis.call('del',KEYS[1])"),
		"moves to the register": readThen(countDenial, "redis.call('del',KEYS[1]) + redis.call('sadd',KEYS[1],v)"),
	} {
		for _, consensusKeys := range [][]string{nil, {"*"}} {
			want := sequentialSteps(t, small, numbered(1, script), consensusKeys...)
			if got := sequentialSteps(t, small, numbered(calls, script), consensusKeys...); got > want {
				t.Errorf("%s, consensus keys %q: %d calls took %d steps, want the %d of one call", name, consensusKeys, calls, got, want)
			}
		}
	}
}

func TestScriptsThatUseACommonStringStayWithRedlock(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.delayVotes(func() time.Duration { return time.Microsecond })
		c.a.pipe(numbered(10, "SET s# 9 NX EX 60")...)
		c.pipe(numbered(10, readThen("redis.call('get','common')", "0"))...)
		if got := c.r.Stats.Rounds.Load(); got != 0 {
			t.Errorf("got %d rounds of the register, want none", got)
		}
	})
}

// The last script runs ahead of the DEL, which would remove its signal.
func TestSignalDoesNotOvertakeAnEarlierCommandOnItsList(t *testing.T) {
	const release = "redis.call('del',KEYS[1]) redis.call('del','signal') redis.call('lpush','signal',1) redis.call('pexpire','signal',1000)"
	for name, condition := range map[string]string{
		"known from the start": "v == '9'",
		"found after a read":   "v and tonumber(v) > 5",
	} {
		script := `EVAL "local v = redis.call('get',KEYS[1]) if ` + condition + ` then ` + release + ` return 1 end return tonumber(v or 0)" 1 `
		countRounds(t, func(c roundCounter) {
			c.delayVotes(func() time.Duration { return time.Millisecond })
			c.a.say("SET held 9 NX EX 60", "+OK")
			slow := slices.Repeat([]string{"DEL signal"}, 5)
			c.pipe(append(slow, script+"absent", script+"held")...)
			time.Sleep(10 * time.Millisecond) // the signal follows the reply
			if got := c.a.pipe("LLEN signal")[0]; got != ":1" {
				t.Errorf("%s: got %s signals, want 1", name, got)
			}
		})
	}
}

// python-redis-lock's release needs only one vote, which does not include its list.
func TestPipelinedReleaseSignalsInOrder(t *testing.T) {
	const lateRead = `EVAL "redis.call('incr',KEYS[1]) return redis.call('llen',KEYS[2])" 2 other signal` // it waits for the SET
	for name, tc := range map[string]struct{ commands, want []string }{
		"after a read":  {[]string{"SET other 1 NX EX 60", lateRead, signalingRelease}, []string{"+OK", ":0", ":0"}},
		"before a read": {[]string{signalingRelease, "LLEN signal"}, []string{":0", ":1"}},
	} {
		countRounds(t, func(c roundCounter) {
			c.delayVotes(func() time.Duration { return time.Millisecond })
			c.a.say("SET lock token NX EX 600", "+OK")
			if got := c.pipe(tc.commands...); !slices.Equal(got, tc.want) {
				t.Errorf("%s: got %q, want %q", name, got, tc.want)
			}
		})
	}
}

// A read of a large value is repeated. The last script waits for that key by then, but has not used it.
func TestWaitingScriptLetsAnEarlierReadBeRepeated(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.delayVotes(func() time.Duration { return time.Millisecond })
		c.a.pipe("SET common "+strings.Repeat("v", 40<<10)+" NX EX 60", "SET s0 9 NX EX 60", "SET s1 9 NX EX 60")
		scripts := numbered(2, readThen("redis.call('exists','common')", "0"))
		for i, reply := range c.pipe(append([]string{"GET common", "GET common"}, scripts...)...) {
			if reply[0] == '-' {
				t.Errorf("command %d: %s", i, reply)
			}
		}
	})
}

// The release is handed over to the register late. The script could complete before that, because it
// does not use the key, and the INCR waits only for the script.
func TestUnusedKeyKeepsTheOrderOfTheCommandsAroundAScript(t *testing.T) {
	for name, script := range map[string]string{
		"derived":  readThen(countDenial, "0"),
		"declared": strings.Replace(readThen("redis.call('incr',KEYS[2])", "0"), " 1 s#", " 2 s# denied", 1),
	} {
		countRounds(t, func(c roundCounter) {
			c.delayReleases()
			c.a.say("INCR denied", ":1")
			got := c.pipe(releasing+" denied 1", script, "INCR denied")
			if want := []string{":1", ":0", ":1"}; !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		})
	}
}

func TestPipelinedScriptsThatUseACommonKeyShareTransactions(t *testing.T) {
	hold := numbered(100, "HSET k# other 1")
	one := sequentialSteps(t, hold, numbered(1, acquireOr(countDenial)))
	for name, commands := range map[string][]string{
		"different locks": numbered(100, acquireOr(countDenial)),
		"one lock":        slices.Repeat(numbered(1, acquireOr(countDenial)), 100),
	} {
		if got := sequentialSteps(t, hold, commands); got > 3*one {
			t.Errorf("%s: 100 calls took %d steps, want at most three times the %d of one call", name, got, one)
		}
	}
}

// drawScriptPipeline mixes scripts that may use two common keys with other commands on those keys.
// The replies show the order in which each key was used. One common key is in the group of a lock.
func drawScriptPipeline(r *rand.Rand) (commands []string) {
	scripts := []string{
		acquireOr("redis.call('incr','@')"),
		acquireOr("redis.call('get','@')"),
		acquireOr("redis.call('incr','denied') + 1000 * redis.call('incr','k0:n')"),
		acquireOr("redis.call('incr','{k1}n')"),
		readThen("redis.call('incr','@')", "1"),
		readThen("redis.call('get','@')", "redis.call('incr',KEYS[1])"),
		readThen("redis.call('set','@',100 + #,'nx','ex',60)", "redis.call('del',KEYS[1])"),
		readThen("redis.call('del','@')", "redis.call('get','denied')"),
	}
	others := []string{"INCR @", "GET @", "SET @ 500 NX EX 60", "DEL @", "DEL k#", "HSET k# other 1", "MULTI\n" + scripts[0] + "\nEXEC"}
	if r.IntN(3) == 0 { // these can leave the common keys to Redlock
		scripts, others = scripts[len(scripts)-3:], others[1:3]
	}
	for range 30 {
		from := scripts
		if r.IntN(5) == 0 {
			from = others
		}
		common := []string{"denied", "denied", "{k1}n"}[r.IntN(3)]
		command := strings.NewReplacer("#", fmt.Sprint(r.IntN(24)), "@", common).Replace(from[r.IntN(len(from))])
		commands = append(commands, strings.Split(command, "\n")...)
	}
	return append(commands, "MGET denied {k1}n k0:n")
}

func TestScriptsKeepTheirOrderOnKeysThatTheyMayUse(t *testing.T) {
	r := testenv.Rand(t)
	hold := slices.Concat(numbered(8, "HSET k# other 1"), numbered(12, "SET s# 9 NX EX 60"), numbered(20, "SET s# 1 NX EX 60"))
	var mu sync.Mutex // guards delays
	delays := rand.New(rand.NewPCG(r.Uint64(), 0))
	for i := range 30 {
		commands := drawScriptPipeline(r)
		consensusKeys := [][]string{nil, nil, {"s1*"}, {"*"}}[i%4]
		var got, want []string
		countRounds(t, func(c roundCounter) {
			c.a.pipe(hold...)
			want = c.a.oneByOne(commands...)
		})
		countRounds(t, func(c roundCounter) {
			c.delayVotes(func() time.Duration {
				mu.Lock()
				defer mu.Unlock()
				return time.Duration(delays.IntN(100)) * time.Microsecond
			})
			c.a.pipe(hold...)
			got = c.pipe(commands...)
		}, consensusKeys...)
		if !slices.Equal(got, want) {
			t.Fatalf("%s\ngot  %q\nwant %q", strings.Join(commands, "\n"), got, want)
		}
	}
}
