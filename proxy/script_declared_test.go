package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// sequentialSteps returns how many steps of the register f waits for, one after the other.
func (c roundCounter) sequentialSteps(f func()) int {
	c.clock.delay.Store(int64(time.Nanosecond))
	defer c.clock.delay.Store(0)
	began := time.Now()
	f()
	return int(time.Since(began))
}

// overwriteParts gives the register the strings part:1 to part:n, each with the value 1.
func (c roundCounter) overwriteParts(n int) (keys []string) {
	for i := range n {
		key := fmt.Sprint("part:", i+1)
		c.a.sayEach("SET "+key+" 2 EX 600", "+OK", "SET "+key+" 1 EX 600", "+OK")
		keys = append(keys, key)
	}
	return keys
}

// sumOfParts is a script that fails at the first absent key, so each run reveals only one more.
const sumOfParts = "local n = 0 for i = 1, ARGV[1] do n = n + redis.call('get', 'part:' .. i) end redis.call('set', KEYS[1], n) return n"

func TestScriptThatFailsOnNilGetsItsDeclaredKeysAtOnce(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		const parts = 60
		call := evalOf(sumOfParts, fmt.Sprintf("%d sum %s %d", parts+1, strings.Join(c.overwriteParts(parts), " "), parts))
		if steps := c.sequentialSteps(func() { c.a.say(call, fmt.Sprint(":", parts)) }); steps >= parts {
			t.Errorf("%d keys took %d steps", parts, steps)
		}
	})
}

func TestScriptThatRevealsKeysTooSlowlyIsToldToDeclareThem(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		const parts = 100
		c.overwriteParts(parts)
		c.a.say(evalOf(sumOfParts, "1 few 20"), ":20")
		c.clock.delay.Store(int64(100 * time.Millisecond))
		if got := c.a.line(evalOf(sumOfParts, fmt.Sprint("1 sum ", parts))); !strings.HasPrefix(got, "-ERR") || !strings.Contains(got, "pass them in KEYS") {
			t.Errorf("got %q, want the advice to declare the keys", got)
		}
		c.a.say("EXISTS sum", ":0")
	})
}
