package proxy

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock/register"
)

func TestRoundsOfAConsensusKey(t *testing.T) {
	for _, key := range []string{"k", "{tag}k"} {
		countRounds(t, func(c roundCounter) {
			c.want("acquire", 2, 0, func() { c.a.say("SET "+key+" me NX PX 30000", "+OK") })
			for range 5 {
				c.want("denial", 1, 0, func() { c.b.say("SET "+key+" rival NX PX 30000", "$-1") })
			}
			c.want("extend", 1, 0, func() { c.a.say("PEXPIRE "+key+" 30000", ":1") })
			time.Sleep(time.Second)
			c.want("release", 1, 0, func() { c.a.say("DEL "+key, ":1") })
			c.want("another key", 0, 0, func() { c.a.say("SET other me NX PX 30000", "+OK") })
		}, "*k")
	}
}

// The draw of the fencing token is a third round, which the register does not count.
func TestRoundsOfAFencedConsensusKey(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		var last int64
		for _, what := range []string{"a new name", "a kept promise"} {
			var reply string
			c.want(what, 2, 0, func() { reply = c.a.pipe("REDLOCK LOCK k me 30000")[0] })
			fence, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
			if err != nil || fence <= last {
				t.Errorf("%s: got %s after the fencing token %d", what, reply, last)
			}
			last = fence
			c.want("denial", 1, 0, func() { c.b.say("REDLOCK LOCK k rival 30000", "$-1") })
			c.b.say("REDLOCK FENCE k me", reply)
			c.want("release", 1, 0, func() { c.a.say("DEL k", ":1") })
		}
	}, "*")
}

// The register would keep trying until long after the lease has ended.
func TestKeepOfAConsensusKeyRepliesWithAThirdOfItsLeaseLeft(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.a.say("SET k me NX PX 3000", "+OK")
		c.a.send("REDLOCK KEEP k me 3000")
		time.Sleep(500 * time.Millisecond)
		stall := func([]byte, time.Duration) register.Result { time.Sleep(4 * time.Second); return register.Result{} }
		c.r.Do(&register.Op{Group: []byte("k"), ReadOnly: true, Run: stall, Done: func(register.Result, error) {}})
		c.a.answered("+LOST", 1500*time.Millisecond)
		c.a.say("GET k", "$-1")
	}, "*")
}
