package proxy

import (
	"slices"
	"testing"
)

// Each script reaches the key "copy" only after it has used another key.
var scriptsWithALaterKey = map[string]string{
	"declared":                `EVAL "local v = redis.call('get',KEYS[1]) if v then return redis.call('set',KEYS[2],v..'!','px',9000) end" 2 lock copy`,
	"only read":               `EVAL "local v = redis.call('get',KEYS[1]) if v and v:len() > 1 then return redis.call('get',KEYS[2]) end" 2 lock copy`,
	"in ARGV":                 `EVAL "local v = redis.call('get',KEYS[1]) if v then return redis.call('set',ARGV[1],v..'!','px',9000) end" 1 lock copy`,
	"concatenated":            `EVAL "return redis.call('set','co'..ARGV[1],redis.call('incr',KEYS[1]),'px',9000)" 1 n py`,
	"after an undeclared key": `EVAL "return redis.call('set',KEYS[1],redis.call('incr','n'),'px',9000)" 1 copy`,
	"beside a new counter":    `EVAL "redis.call('set',KEYS[1],1) redis.call('del','copy') return redis.call('publish','c','m')" 1 n`,
}

func TestScriptKeepsItsPlaceOnEveryKey(t *testing.T) {
	// The register is held until the whole pipeline is read, so a command that follows one of these is late.
	delayLock, delayCopy := []string{"HGET lock f"}, []string{"HGET copy f"}
	write := []string{"SET copy other PX 9000"}
	for name, script := range scriptsWithALaterKey {
		for form, commands := range map[string][]string{
			"alone":    {script},
			"in MULTI": {"MULTI", script, "EXEC"},
		} {
			for neighbor, pipeline := range map[string][]string{
				"before a write": slices.Concat(delayLock, commands, write),
				"before a read":  slices.Concat(delayLock, commands, []string{"EXISTS copy"}),
				"after a write":  slices.Concat(delayCopy, write, commands),
			} {
				t.Run(name+"/"+form+"/"+neighbor, func(t *testing.T) { checkScriptOrder(t, pipeline) })
			}
		}
	}
}

// checkScriptOrder compares a pipeline with the same commands sent one by one.
func checkScriptOrder(t *testing.T, commands []string) {
	run := func(send func(roundCounter) []string) (replies []string) {
		countRounds(t, func(c roundCounter) {
			c.a.say("SET lock token NX PX 9000", "+OK")
			replies = append(send(c), c.a.oneByOne("GET copy")...)
		})
		return replies
	}
	want := run(func(c roundCounter) []string { return c.a.oneByOne(commands...) })
	if got := run(func(c roundCounter) []string { return c.pipe(commands...) }); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
