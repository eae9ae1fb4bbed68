package proxy

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/redlock/masters"
)

func TestHintForProxiesUsedAsRedlockMasters(t *testing.T) {
	const (
		setNX     = "SET %s %s NX PX 60000"
		ifAbsent  = `EVAL "for _, key in ipairs(KEYS) do if redis.call('exists', key) == 1 then return 0 end end for _, key in ipairs(KEYS) do redis.call('set', key, ARGV[1], 'PX', 60000) end return #KEYS" 1 %s %s`
		ifOwn     = `EVAL "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0" 1 %s %s`
		redlock   = "a+ b+ a- b-"
		fresh     = "token-N"
		sometimes = "host-P"
	)
	for name, test := range map[string]struct {
		acquire, token string // N is the round, P its parity
		steps          string // client, then + to acquire or - to release; c is beside b, with its own token if it is C
		hint           bool
	}{
		"SET NX":                      {setNX, fresh, redlock, true},
		"a script":                    {ifAbsent, fresh, redlock, true},
		"a constant token":            {setNX, "1", redlock, false},
		"two constant tokens":         {setNX, sometimes, redlock, false},
		"the job's name is the token": {setNX, fresh, "a+ b+ a- c-", false},
		"a retry of a granted lock":   {setNX, fresh, "a+ b+ b-", false},
		"ordinary contention":         {setNX, fresh, "a+ C+ C- a-", false},
	} {
		t.Run(name, func(t *testing.T) {
			first, second := twoProxies(t, []masters.Addr{{Address: startRedis(t)}})
			beside := talk(t, second)
			clients := map[byte]*talker{'a': talk(t, first), 'b': talk(t, second), 'c': beside, 'C': beside}
			for round := range 6 {
				for step := range strings.FieldsSeq(test.steps) {
					token := strings.NewReplacer("N", fmt.Sprint(round), "P", fmt.Sprint(round%2)).Replace(test.token)
					if step[0] == 'C' {
						token += "-other"
					}
					command := map[byte]string{'+': test.acquire, '-': ifOwn}[step[1]]
					if got := clients[step[0]].say(fmt.Sprintf(command, fmt.Sprint("job:", round), token)); got[0] == '-' {
						t.Fatalf("%s: %s", step, got)
					}
				}
			}
			if got := beside.say("REDLOCK FAILURES"); strings.Contains(got, "configure the library with one address") != test.hint {
				t.Errorf("got %q; want the hint: %v", got, test.hint)
			}
		})
	}
}
