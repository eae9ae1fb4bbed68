package proxy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
)

// acquireOr is a script that acquires the hash lock k#, and makes a call if that is held.
func acquireOr(call string) string {
	return `EVAL "if redis.call('exists',KEYS[1]) == 0 then return redis.call('hset',KEYS[1],'me',1) end return ` + call + `" 1 k#`
}

const countDenial = "redis.call('incr','denied')"

// sequentialSteps returns how many steps of the register a pipeline waits for, one after the other.
// Every round that is followed by a run of its commands is a step.
func sequentialSteps(t *testing.T, before, commands []string) (steps int) {
	const step = time.Millisecond
	countRounds(t, func(c roundCounter) {
		c.a.oneByOne(before...)
		c.clock.delay.Store(int64(step))
		defer c.clock.delay.Store(0)
		began := time.Now()
		if replies := c.pipe(commands...); slices.ContainsFunc(replies, func(r string) bool { return r[0] != ':' }) {
			t.Errorf("got %q, want integers", replies)
		}
		steps = int(time.Since(began) / step)
	})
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
	}
	others := []string{"INCR @", "GET @", "SET @ 500 NX EX 60", "DEL @", "DEL k#", "HSET k# other 1", "MULTI\n" + scripts[0] + "\nEXEC"}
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
	hold := numbered(8, "HSET k# other 1")
	for range 10 {
		commands := drawScriptPipeline(r)
		var got, want []string
		countRounds(t, func(c roundCounter) {
			c.a.pipe(hold...)
			want = c.a.oneByOne(commands...)
		})
		countRounds(t, func(c roundCounter) {
			c.a.pipe(hold...)
			got = c.pipe(commands...)
		})
		if !slices.Equal(got, want) {
			t.Fatalf("%s\ngot  %q\nwant %q", strings.Join(commands, "\n"), got, want)
		}
	}
}
