package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/resp/keyspace"
)

// ttlReaders are the swaps of commands that use the TTL of the scene's lock.
func ttlReaders() map[string]redlock.Swap {
	learn := redlock.Leaf{Effect: redlock.Learn}
	return map[string]redlock.Swap{
		"PTTL":            {Key: simKey, Timed: true},
		"EXPIRE GT":       {Key: simKey, Other: learn},
		"acquire or PTTL": {Key: simKey, Absent: lockSwap("", "rival").Absent, Other: learn},
		"two keys":        {Key: simKey, Other: learn, And: []redlock.Part{{Key: []byte("absent")}}},
	}
}

// ttlChange is a scene in which the first proxy changes a TTL, and the second then reads it.
type ttlChange struct {
	from, to int64
	lag      int        // milliseconds until the change reaches m0
	hinder   func(*sim) // keeps the vote of m2 from the reader
	want     int64
	within   int // milliseconds that the read may take
}

func (c ttlChange) readBy(read redlock.Swap) func(*sim) {
	return func(s *sim) {
		acquire, change, answered := s.acquire("a"), s.onLock(extendSwap("", "a")), false
		acquire.Absent.TTL, change.Mine.TTL = c.from, c.to
		s.try(0, 0, acquire)
		s.at(99, func() { s.block(0, 0, c.lag) })
		s.try(100, 0, change, func() {
			c.hinder(s)
			sent := s.now
			s.ask(0, 1, read, func(out *redlock.Outcome) {
				answered = true
				if ttl := out.State.TTL; ttl > c.want || ttl < c.want-1000 || s.now-sent > millis(c.within) {
					s.fault("got %+v after %v, want a TTL of %d within %d ms", out, s.now-sent, c.want, c.within)
				}
			})
		})
		s.at(1000, func() {
			if !answered {
				s.fault("the TTL was not read")
			}
		})
	}
}

func slowVote(s *sim)   { s.block(1, 2, 20) }
func silentVote(s *sim) { s.block(1, 2, never) }
func failedVote(s *sim) { s.masters[2].vanish() }

func TestSimulationOfStaleTTLCatches(t *testing.T) {
	tests := map[string]func(*simConfig){}
	for name, change := range map[string]ttlChange{
		"slow vote":   {lag: 500, hinder: slowVote, within: 30},
		"silent vote": {lag: 30, hinder: silentVote, within: 70},
		"failed vote": {lag: 30, hinder: failedVote, within: 70},
	} {
		change.from, change.to, change.want = 20_000, 60_000, 60_000
		for command, read := range ttlReaders() {
			tests[name+"/"+command] = func(c *simConfig) { c.stage(change.readBy(read)); c.off.Expiries = true }
		}
	}
	catches(t, tests)
}

func TestSimulatedTTLVotes(t *testing.T) {
	pttl, get := ttlReaders()["PTTL"], redlock.Swap{Key: simKey}
	for name, scene := range map[string]func(*sim){
		"a shortening shows":               ttlChange{60_000, 20_000, 500, slowVote, 20_000, 30}.readBy(pttl),
		"a lasting difference is no error": ttlChange{20_000, 60_000, 500, silentVote, 20_000, 130}.readBy(pttl),
		"equal expiries need no wait":      ttlChange{20_000, 19_900, 500, silentVote, 20_000, 10}.readBy(pttl),
		"GET does not wait":                ttlChange{20_000, 60_000, 500, silentVote, 20_000, 10}.readBy(get),
	} {
		t.Run(name, func(t *testing.T) { play(t, 2, func(c *simConfig) { c.stage(scene) }) })
	}
}

// A swap that compares the TTL shortens it at once. A further round could meet an adoption, and the
// register would then run the command again, on the TTL that it has already set.
func TestSimulatedConditionalShorteningRunsOnce(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		acquire, shorten := lockSwap("k", "a"), extendSwap("k", "a")
		acquire.Absent.TTL, shorten.Mine.TTL, shorten.TTLAtMost = 60_000, 20_000, 61_000
		e.try(0, 0, acquire)
		e.at(99, func() {
			for _, l := range e.proxies[0].links {
				l.back = e.now + millis(30)
			}
		})
		e.ask(millis(100), 0, shorten, func(out *redlock.Outcome) {
			if !out.Applied || out.State.TTL < 50_000 {
				e.fault("got %+v, want the swap applied to the original TTL", out)
			}
		})
		e.at(110, func() { e.on(1).script([]string{"INCR {k}other"}, func([]keyspace.Reply, bool) {}) })
	}))
}
