package proxy

import (
	"testing"
	"time"
)

const (
	releaseK = `EVAL "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end return 0" 1 k `
	extendK  = `EVAL "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('pexpire',KEYS[1],3000) end return 0" 1 k `
)

// costs checks a command's reply, and its rounds on each engine.
func (c roundCounter) costs(command, reply string, redlock, register uint64) {
	c.t.Helper()
	rounds := &c.r.Quorum().Stats.Rounds
	before := rounds.Load()
	c.want(command, register, 0, func() { c.a.say(command, reply) })
	if got := rounds.Load() - before; got != redlock {
		c.t.Errorf("%s: %d Redlock rounds, want %d", command, got, redlock)
	}
}

func TestCommandsOnARegisterKeyTakeOneRound(t *testing.T) {
	for _, key := range []string{"k", "{tag}k"} {
		countRounds(t, func(c roundCounter) {
			c.costs("INCR "+key, ":1", 0, 2)
			c.costs("TTL "+key, ":-1", 0, 1)
			c.costs("EXPIRE "+key+" 600", ":1", 0, 1)
			for range 3 { // reads alone keep the entry
				time.Sleep(4 * time.Second)
				c.costs("EXISTS "+key, ":1", 0, 1)
			}
			time.Sleep(5 * time.Second)
			c.costs("EXISTS "+key, ":1", 1, 1)
			c.costs("STRLEN "+key, ":1", 0, 1)
		})
	}
}

// The entry of a key that was only read must not outlast the key, whose freeze may end with it.
func TestEntryOfAReadEndsWithItsKey(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.a.say("INCR k", ":1")
		c.a.say("EXPIRE k 20", ":1")
		time.Sleep(19 * time.Second)
		c.costs("EXISTS k", ":1", 1, 1)
		time.Sleep(2 * time.Second)
		c.costs("EXISTS k", ":0", 1, 3) // the first read stores the expiry
		c.costs("EXISTS k", ":0", 1, 1)
	})
}

func TestDeletedCounterBecomesAStringLock(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		cycle := func(acquire, redlock, register uint64) {
			t.Helper()
			c.costs("SET k mine NX PX 3000", "+OK", 1, acquire)
			c.b.say("SET k other NX PX 3000", "$-1")
			c.costs(extendK+"mine", ":1", redlock, register)
			c.b.say(releaseK+"other", ":0")
			c.costs(releaseK+"mine", ":1", redlock, register)
		}
		c.a.say("INCR k", ":1")
		c.a.say("DEL k", ":1")
		cycle(2, 0, 1) // the key is still frozen
		for range 20 { // reads of an absent key prolong nothing
			time.Sleep(time.Second)
			c.b.say("EXISTS k", ":0")
		}
		cycle(0, 1, 0)
	})
}
