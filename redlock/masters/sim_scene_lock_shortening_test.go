package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file has the scenes of commands that reduce a TTL. See "Shortening" in redlock/README.md.

// extendsOutOfOrder has an extend reach one master after the next, longer one.
func extendsOutOfOrder(s *sim) {
	first, second := extendSwap("k", "a"), extendSwap("k", "a")
	first.Mine.TTL, second.Mine.TTL = 40_000, 80_000
	s.ask(50*time.Millisecond, 0, lockSwap("k", "a"), func(*redlock.Outcome) {})
	s.AfterFunc(100*time.Millisecond, func() { s.masters[2].links[0].blocked = s.now + s.between(10, 40) })
	s.ask(100*time.Millisecond, 0, first, func(*redlock.Outcome) {})
	s.ask(105*time.Millisecond, 1, second, func(*redlock.Outcome) {})
	s.AfterFunc(150*time.Millisecond, func() {
		if _, ttl, _ := s.masters[2].get("k"); ttl < 79_000 {
			s.fault("a master that acknowledged 80 s has %d ms left", ttl)
		}
	})
}

// overtakenExpiry changes a lock's TTL twice, through different proxies. The first command reaches m1
// after the second, which never reaches m2. A rival asks for the lock once the first TTL has ended.
type overtakenExpiry struct {
	acquired, first, second int64
	conditional             bool // the first command has read the TTL
}

func (o overtakenExpiry) run(seed uint64, off rules.Off) *sim {
	return format4.run(seed, func(c *simConfig) {
		c.stage(func(s *sim) {
			acquire, first, second := s.acquire("a"), s.extend("a"), s.extend("a")
			acquire.Absent.TTL, first.Mine.TTL, second.Mine.TTL = o.acquired, o.first, o.second
			if o.conditional {
				first.TTLAtMost = o.acquired + redlock.Padding - 100
			}
			s.try(100, 0, acquire)
			s.at(190, func() { s.block(0, 1, 800); s.cut(1, 2, never) })
			finished := false
			s.try(200, 0, first, func() {
				s.succeeds(400, 1, "the second command", second)
				s.ask(millis(int(o.first)+200), 0, s.acquire("rival"), func(out *redlock.Outcome) {
					if finished = true; out.Applied {
						s.fault("a rival got the lock")
					}
				})
			})
			s.at(6000, func() {
				if !finished {
					s.fault("the first command failed")
				}
			})
			s.lasts(6000)
		})
		c.off = off
		c.off.Heal, c.off.Handoff = true, true // they would only sometimes be in time
	})
}

func TestSimulatedLateShortening(t *testing.T) {
	for name, scene := range map[string]overtakenExpiry{
		"back to the first expiry": {lastTTL, 900, lastTTL - 1000, false},
		"back to no expiry":        {redlock.Forever, 900, redlock.Forever, false},
		"conditional":              {lastTTL, 2500, lastTTL - 1000, true},
		"conditional and short":    {lastTTL, 900, lastTTL - 1000, true},
		"conditional renewal":      {2000, 2000, 2000, true},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, 4, scene.run)
			firstViolation(t, func(seed uint64) *sim { return scene.run(seed, rules.Off{Straggler: true}) })
		})
	}
	checkSeeds(t, 4, overtakenExpiry{redlock.Forever, 900, lastTTL, false}.run)
	checkSeeds(t, 4, overtakenExpiry{lastTTL, 900, lastTTL / 2, false}.run)
	checkSeeds(t, 4, overtakenExpiry{lastTTL / 2, 900, lastTTL, false}.run)
}

// Two masters can execute concurrent shortenings in different orders. Neither command may then
// fail or wait for the third master's timeout.
func TestSimulatedConcurrentShortenings(t *testing.T) {
	for seed := range uint64(60) {
		applied := 0
		s := runSeed(seed, func(c *simConfig) {
			c.stage(func(s *sim) {
				s.try(100, 0, s.acquireForLong("a"))
				for proxy := range 2 {
					s.at(190, func() { s.block(proxy, 2, never) })
					expire := redlock.Swap{Key: simKey, Other: redlock.Leaf{Effect: redlock.Expire, TTL: 5000 + 5000*int64(proxy)*int64(seed%2)}}
					s.try(200, proxy, expire, func() {
						if applied++; s.now > millis(200)+s.timeout()/2 {
							s.fault("EXPIRE waited for the silent master")
						}
					})
				}
				s.lasts(4000)
			})
		})
		if report(t, seed, s); applied != 2 {
			t.Errorf("seed %d: %d of 2 commands were applied", seed, applied)
		}
	}
}

// A command that shortens a lock to a few milliseconds may have to run again after its own TTL has
// ended the lock. It must not tell the holder that it was not one.
func TestSimulatedShorteningOutlastsItsLock(t *testing.T) {
	for name, disturb := range map[string]func(e *episode){
		"a master is silent": func(e *episode) { e.block(0, 2, never) },
		"a master is silent and another lags": func(e *episode) {
			e.block(0, 2, never)
			e.block(0, 1, 90)
		},
		"the register adopts the lock": func(e *episode) {
			e.on(1).script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) { e.block(0, 2, 90) })
		},
		"two links break": func(e *episode) {
			e.cut(0, 1, 90)
			e.cut(0, 2, 90)
		},
	} {
		for keys, swaps := range map[string]shortenedLock{
			"one key":                  {},
			"both keys":                {pair: true, firstTTL: 5},
			"the second key":           {pair: true, firstTTL: lastTTL},
			"the second key or create": {pair: true, firstTTL: lastTTL, creates: true},
		} {
			t.Run(name+"/"+keys, func(t *testing.T) {
				for after := time.Duration(0); after < millis(2); after += 200 * time.Microsecond {
					checkSeeds(t, 2, keyspaceScene(func(e *episode) { swaps.run(e, after, disturb) }))
				}
			})
		}
	}
}

// shortenedLock gives the last key of a lock 5 ms.
type shortenedLock struct {
	pair     bool
	firstTTL int64 // of a pair
	creates  bool  // the command would acquire a free lock
}

func (l shortenedLock) run(e *episode, after time.Duration, disturb func(*episode)) {
	acquire, shorten := lockSwap(e.key, "a"), extendSwap(e.key, "a")
	acquire.Absent.TTL, shorten.Mine.TTL = lastTTL, 5
	if l.creates {
		shorten.Absent = acquire.Absent
	}
	if l.pair {
		acquire, shorten = e.onPair(acquire), e.onPair(shorten)
		shorten.Mine.TTL = l.firstTTL
	}
	e.on(0).swap("acquire", acquire, func(out redlock.Outcome, _ bool) {
		if !out.Applied {
			e.fault("the scene's lock was not granted: %+v", out)
		}
		e.AfterFunc(millis(10)+after, func() { disturb(e) })
		e.at(10, func() {
			e.pending++
			e.proxies[0].run(shorten, func(out redlock.Outcome) {
				if e.pending--; !out.Applied && out.Err == nil {
					e.fault("a holder was told that it holds no lock, %v after the fault", after)
				}
			})
		})
	})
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
