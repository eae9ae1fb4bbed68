package proxy

import (
	"slices"
	"strings"
	"testing"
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

func TestSharedTransactionAbortsAWatch(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.b.sayEach("WATCH x", "+OK", "MULTI", "+OK", "INCR y", "+QUEUED")
		c.a.expireCounter()
		c.a.pipe(countBoth+"h", countBoth+"x", "DEL x")
		c.b.say("EXEC", "*-1")
	})
}
