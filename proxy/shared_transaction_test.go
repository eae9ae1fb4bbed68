package proxy

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	countBoth   = `EVAL "redis.call('hincrby',KEYS[2],'n',1) return redis.call('incr',KEYS[1])" 2 k `
	readBoth    = `EVAL "return {redis.call('get',KEYS[1]), redis.call('get',KEYS[2])}" 2 k j`
	renewBoth   = `EVAL "return redis.call('pexpire',KEYS[1],9000) + redis.call('pexpire',KEYS[2],9000)" 2 k j`
	usesFirst   = `EVAL "return redis.call('incr',KEYS[1])" 2 k j`
	derivesKey  = `EVAL "redis.call('incr',KEYS[1]) redis.call('incr',KEYS[2]) return redis.call('incr','derived'..ARGV[1])" 2 k j #`
	throwsLater = `EVAL "redis.call('incr',KEYS[1]) redis.call('incr',KEYS[2]) return redis.call('hget',KEYS[1],'f')" 2 k j`
	refusedBoth = `EVAL "redis.call('incr',KEYS[1]) redis.call('incr',KEYS[2]) return redis.call('incr','redlock-proxy:x')" 2 k j`
)

// Rounds are counted per group, so a transaction has at most four for each of its groups, and
// three for its commit record.
func TestPipelinedScriptsShareATransaction(t *testing.T) {
	const n = 20
	for name, tt := range map[string]struct {
		first, commands []string
		groups          uint64
	}{
		"the same keys":     {nil, []string{countBoth + "h"}, 2},
		"one common key":    {nil, []string{countBoth + "user#"}, 1 + n},
		"reads":             {[]string{countBoth + "h", "INCR j"}, []string{readBoth}, 3},
		"only reads":        {nil, []string{readBoth}, 2},
		"renewals":          {[]string{"INCR k", "INCR j"}, []string{renewBoth}, 2},
		"an unused key":     {nil, []string{usesFirst}, 2},
		"undeclared keys":   {nil, []string{derivesKey}, 2 + n},
		"with commands":     {nil, []string{countBoth + "h", "GET k", "HINCRBY h n 1", "EXPIRE k 60"}, 2},
		"with transactions": {nil, []string{"MULTI", "INCR k", "INCR j", "EXEC"}, 2},
		"failing scripts":   {nil, []string{throwsLater}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			if got, want := pipelineRounds(t, append(tt.first, numbered(n, tt.commands...)...)...), 4*tt.groups+16; got > want {
				t.Errorf("%d rounds, want at most %d", got, want)
			}
		})
	}
}

func TestScriptThatCannotShareATransactionKeepsItsPlace(t *testing.T) {
	counts := numbered(20, countBoth+"h")
	for _, command := range []string{refusedBoth, "MGET k j", "RENAME k j", "REDLOCK LOCK k a 9000"} {
		if got := pipelineRounds(t, slices.Concat(counts, []string{command}, counts)...); got > 60 {
			t.Errorf("%s: %d rounds, want its neighbors to share theirs", command, got)
		}
	}
}

func TestLargeKeysEndASharedTransaction(t *testing.T) {
	const n = 10
	store := `EVAL "redis.call('hset',KEYS[2],'f',string.rep('v',40000)) return redis.call('incr',KEYS[1])" 2 k h#`
	if large, small := pipelineRounds(t, numbered(n, store)...), pipelineRounds(t, numbered(n, strings.Replace(store, "40000", "4", 1))...); large <= small {
		t.Errorf("%d rounds for keys of 40 KB, and %d for small ones: want several transactions", large, small)
	}
}

// operationsOf returns how many register operations a pipeline takes, after some other commands.
func operationsOf(t *testing.T, setup []string, pipeline func(c roundCounter)) (n uint64) {
	countRounds(t, func(c roundCounter) {
		c.a.oneByOne(setup...)
		before := c.r.Stats.Operations.Load()
		pipeline(c)
		n = c.r.Stats.Operations.Load() - before
	})
	return n
}

// A script on two groups takes eight operations alone.
func TestLargeGroupsAreNotReservedAgainAndAgain(t *testing.T) {
	const n = 40
	fill := numbered(n, `EVAL "return redis.call('hset',KEYS[1],'f',string.rep('v',70000))" 1 large#`)
	for name, commands := range map[string][]string{
		"all large":       numbered(n, countBoth+"large#"),
		"small and large": numbered(n, countBoth+"small#", countBoth+"large#"),
	} {
		got := operationsOf(t, fill, func(c roundCounter) {
			c.a.expireCounter()
			c.pipe(commands...)
		})
		if want := uint64(12 * len(commands)); got > want {
			t.Errorf("%s: %d operations, want at most %d", name, got, want)
		}
	}
}

// The acquire holds the other replies back for longer than their slack.
func TestLateRepliesOfASharedTransactionRenewOnlyTheirKeys(t *testing.T) {
	const n = 20
	script := `EVAL "redis.call('incr',KEYS[1]) redis.call('incr',KEYS[2]) return redis.call('pexpire',KEYS[2],500)" 2 k own#`
	got := operationsOf(t, nil, func(c roundCounter) {
		c.a.say("SET lock a NX PX 1000", "+OK")
		time.Sleep(1001 * time.Millisecond)
		c.pipe(append([]string{"SET lock b NX PX 1000"}, numbered(n, script)...)...)
		time.Sleep(499 * time.Millisecond)
		for _, command := range numbered(n, "INCR own#") {
			c.b.say(command, ":2")
		}
	})
	if got > 10*n {
		t.Errorf("%d operations for %d scripts", got, n)
	}
}

func TestSharedTransactionAbortsAWatch(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.b.sayEach("WATCH x", "+OK", "MULTI", "+OK", "INCR y", "+QUEUED")
		c.a.expireCounter()
		c.pipe(countBoth+"h", countBoth+"x", "DEL x")
		c.b.say("EXEC", "*-1")
	})
}
