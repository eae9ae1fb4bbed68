package masters

import (
	"fmt"
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// This file has the scenes of "Completion" in redlock/README.md.

// In these scenes proxy 0 grants a lock on a bare majority, and completes it: see redlock/complete.go.

// bareGrant sends an acquire while m2 has a rival's copy, which stays for some milliseconds.
func (s *sim) bareGrant(acquire redlock.Swap, rivalStays int) {
	s.masters[2].plant("rival")
	s.succeeds(0, 0, "the acquire", acquire)
	s.at(rivalStays, func() { s.masters[2].del(string(simKey)) })
}

// witnessFails has the holder renew its lock after a master that granted it has failed.
func witnessFails(rivalStays int, renew func(*sim, string) redlock.Swap) func(*sim) {
	return func(s *sim) {
		s.bareGrant(s.acquire("a"), rivalStays)
		s.at(10, s.masters[0].vanish)
		s.succeeds(100, 1, "the holder's renewal", renew(s, "a"))
	}
}

// witnessHangs has an extend reach m2 before the offer. The lock would not outlast a wait for m0.
func witnessHangs(s *sim) {
	short := lockSwap("", "a")
	short.Absent.TTL = 600
	s.bareGrant(s.onLock(short), 150)
	s.at(10, func() { s.stallMasters(millis(never), 0) })
	s.succeeds(20, 1, "the holder's extend", s.extend("a"))
}

// loserStays has a contender win only m0, and lose its call to m2, which fails after the grant.
// The contender tries so many times, without a pause.
func loserStays(tries int) func(*sim) {
	return func(s *sim) {
		s.proxies[0].links[0].detour = millis(5)
		s.block(1, 1, 5)
		s.block(1, 2, never)
		s.succeeds(0, 0, "the acquire", s.acquire("a"))
		s.pollLock(tries)
		s.at(10, s.masters[2].vanish)
		s.succeeds(400, 0, "the holder's extend", s.extend("a"))
		s.at(1500, func() {
			if s.count.handovers > 0 {
				s.fault("the lock has moved to the register")
			}
		})
	}
}

// loserLeavesFirst has the contender give up before an offer reaches m0.
func loserLeavesFirst(s *sim) {
	loserStays(1)(s)
	s.at(10, func() { s.block(0, 0, 350) })
}

func (s *sim) pollLock(tries int) {
	s.ask(0, 1, s.acquire(fmt.Sprint("rival", tries)), func(out *redlock.Outcome) {
		if out.Applied {
			s.fault("a held lock was granted again")
		} else if tries > 1 {
			s.pollLock(tries - 1)
		}
	})
}

// releaseCrossesOffer has a release through some proxy miss m1, so an offer would revive the lock.
// Proxy 0 dies before it can take such a copy back. disturb runs 10 ms before the release.
func (s *sim) releaseCrossesOffer(proxy, rivalStays int, disturb func()) {
	s.bareGrant(s.acquire("a"), rivalStays)
	s.at(20, func() { s.cut(proxy, 1, never); disturb() })
	s.succeeds(30, proxy, "the release", s.release("a"))
	s.once(func() bool { return s.masters[2].holds("a") }, s.proxies[0].die)
	s.wantFree(600, 1)
}

func releaseBeforeRead(s *sim) { s.releaseCrossesOffer(1, 400, func() {}) }
func releaseAfterRead(s *sim)  { s.releaseCrossesOffer(0, 30, func() { s.delayAnswers(0, 15, 0) }) }

func releaseOvertakesOffer(delay int) func(*sim) {
	return func(s *sim) { s.releaseCrossesOffer(1, 30, func() { s.block(0, 2, delay) }) }
}

// releaseMeetsRival has a release wait for m2, and reach m1 before the acquire, while a rival's
// copy is there.
func releaseMeetsRival(s *sim) {
	s.masters[1].set(string(simKey), []byte("rival"), 150)
	s.block(0, 1, 180)
	s.block(1, 2, never)
	s.succeeds(0, 0, "the acquire", s.acquire("a"))
	s.succeeds(5, 1, "the release", s.release("a"))
	s.wantFree(1500, 0)
}

// releaseMeetsRivalWithoutLink is releaseMeetsRival with a connection that is known to be broken.
func releaseMeetsRivalWithoutLink(s *sim) {
	s.proxies[1].links[2].fail()
	releaseMeetsRival(s)
}

// pairHalfCompleted releases two keys, of which m2 has got only the second. Then m0 fails.
func pairHalfCompleted(s *sim) {
	second := simPairs[0][1]
	s.bareGrant(s.acquire("a"), 100)
	s.at(40, func() {
		if s.copiesOf(second, "a") != 3 {
			s.fault("the free key was not completed")
		}
	})
	s.succeeds(50, 0, "the release", s.release("a"))
	s.at(60, s.masters[0].vanish)
	s.wantFree(300, 1)
}

// expireOvertakesOffer has the EXPIRE after a SETNX reach m2 just before the offer.
func expireOvertakesOffer(proxy int) func(*sim) {
	return func(s *sim) {
		const ttl = 5000
		s.bareGrant(s.acquireForever("a"), 25)
		s.at(20, func() { s.block(0, 2, 15) })
		s.succeeds(26, proxy, "the EXPIRE", redlock.Swap{Key: simKey, Other: redlock.Leaf{Effect: redlock.Expire, TTL: ttl}})
		s.at(200, func() {
			for _, m := range s.masters {
				if _, left := m.lockAt(simKey); !m.holds("a") || left < ttl-200 || left > ttl+int64(s.lateMs()) {
					s.fault("m%d has the lock for %d ms, want about %d", m.index, left, ttl)
				}
			}
		})
	}
}

func TestSimulationOfCompletionsCatches(t *testing.T) {
	extend, renew := (*sim).extend, (*sim).acquireOrRenew
	catches(t, map[string]func(*simConfig){
		"no offers":               func(c *simConfig) { c.stage(witnessFails(20, extend)); c.off.Complete = true },
		"no offers of two keys":   func(c *simConfig) { c.stage(witnessFails(20, extend)); c.off.Complete, c.several = true, true },
		"offer on probation":      func(c *simConfig) { c.stage(witnessFails(20, renew)); c.off.Exempt, c.unique = true, false },
		"extend gives up":         func(c *simConfig) { c.stage(witnessFails(600, extend)); c.off.Patient = true },
		"renewal gives up":        func(c *simConfig) { c.stage(witnessFails(600, renew)); c.off.Patient = true },
		"extend asks once":        func(c *simConfig) { c.stage(witnessHangs); c.off.Recheck = true },
		"release asks once":       func(c *simConfig) { c.stage(releaseMeetsRival); c.off.Recheck = true },
		"release before acquire":  func(c *simConfig) { c.stage(releaseMeetsRivalWithoutLink); c.off.Repeated = true },
		"loser makes no room":     func(c *simConfig) { c.stage(loserStays(20)); c.off.Room = true },
		"witnesses ignored":       func(c *simConfig) { c.stage(releaseBeforeRead); c.off.Witnessed, c.old = true, oldPeers{1} },
		"offer after own release": func(c *simConfig) { c.stage(releaseAfterRead); c.off.Ordered, c.withoutIDs = true, true },
		"late offer accepted":     func(c *simConfig) { c.stage(releaseOvertakesOffer(300)); c.off.Brief, c.withoutIDs = true, true },
		"release not repeated":    func(c *simConfig) { c.stage(releaseOvertakesOffer(60)); c.off.Repeated, c.old = true, oldPeers{0} },
		"one of two keys left":    func(c *simConfig) { c.stage(pairHalfCompleted); c.off.Overtaken, c.several = true, true },
		"loser freezes the key": func(c *simConfig) {
			c.stage(loserLeavesFirst)
			c.off.Cleared = true
		},
	})
}

// The offer of a proxy that ignores traces arrives before the release asks for one, or after that.
func TestSimulatedReleaseRemovesTheOfferOfAnOldPeer(t *testing.T) {
	for _, delay := range []int{17, 60, 300} {
		play(t, 1, func(c *simConfig) { c.stage(releaseOvertakesOffer(delay)); c.old = oldPeers{0} })
	}
}

func TestSimulatedOfferFollowsAnExpire(t *testing.T) {
	for proxy := range 2 {
		for _, unique := range []bool{false, true} {
			t.Run(fmt.Sprintf("proxy %d, unique %v", proxy, unique), func(t *testing.T) {
				play(t, 1, func(c *simConfig) { c.stage(expireOvertakesOffer(proxy)); c.unique = unique })
			})
		}
	}
}

// In these scenes a freeze keeps proxy 0 from completing a grant: see redlock/vouch.go.

// grantBesideFreeze stores a value on m0 and m1, while the key is frozen on m2.
func (e *episode) grantBesideFreeze() {
	e.healthyFrom += e.cfg.times().Command()
	e.freezeOn(2)
	e.on(0).mustApply(0, lockSwap(e.key, "100"))
}

// frozenGrantLoses takes m0 away, and reads the key through another proxy.
func frozenGrantLoses(fail func(*episode)) func(*episode) {
	return func(e *episode) {
		e.grantBesideFreeze()
		e.at(5, func() { fail(e) })
		e.at(10, func() { e.on(1).want("100") })
	}
}

// frozenGrantReleased has a release delete the copy on m0 and miss the one on m1. Proxy 0 hears one
// of the masters late.
func frozenGrantReleased(slow, delay int) func(*episode) {
	return func(e *episode) {
		e.grantBesideFreeze()
		e.at(10, func() {
			e.masters[0].miss()
			e.delayAnswers(0, delay, slow)
		})
		e.at(500, func() { e.on(1).want("") })
	}
}

func TestSimulatedVouchingRules(t *testing.T) {
	for name, tt := range map[string]struct {
		off   rules.Off
		scene func(*episode)
	}{
		"witness stops":    {rules.Off{Vouch: true}, frozenGrantLoses(func(e *episode) { e.masters[0].vanish() })},
		"witness hangs":    {rules.Off{Vouch: true}, frozenGrantLoses(func(e *episode) { e.stallMasters(millis(never), 0) })},
		"witness lacks it": {rules.Off{Witnessed: true}, frozenGrantReleased(2, 400)},
	} {
		t.Run(name, func(t *testing.T) {
			run := keyspaceScene(tt.scene)
			checkSeeds(t, 4, run)
			firstViolation(t, func(seed uint64) *sim { return run(seed, tt.off) })
		})
	}
}

func TestSimulatedVouchingWaitsForASlowWitness(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(frozenGrantReleased(0, 45)))
}

// releaseAfterSlowWrite releases a bare majority through some proxy, after m0 has gone away. A slow
// write has just made that proxy expect no time for a second call.
func releaseAfterSlowWrite(proxy int, away func(*episode)) func(*episode) {
	return func(e *episode) {
		e.healthyFrom = millis(4000)
		e.masters[2].set(e.key, []byte("rival"), 5000)
		e.succeeds(0, 0, "the acquire", lockSwap(e.key, "a"))
		e.at(10, func() { e.delayAnswers(proxy, 600, 0, 1, 2) })
		e.succeeds(11, proxy, "the slow write", lockSwap("other", "a"))
		e.at(620, func() { away(e) })
		e.succeeds(621, proxy, "the release", unlockSwap(e.key, "a"))
	}
}

func TestSimulatedReleaseAsksForTracesAfterASlowWrite(t *testing.T) {
	for name, away := range map[string]func(*episode){
		"hangs": func(e *episode) { e.stallMasters(millis(never), 0) },
		"stops": func(e *episode) { e.masters[0].vanish() },
	} {
		for proxy := range 2 {
			t.Run(fmt.Sprintf("master %s, proxy %d", name, proxy), func(t *testing.T) {
				checkSeeds(t, 2, keyspaceScene(releaseAfterSlowWrite(proxy, away)))
			})
		}
	}
}

// releaseOfFrozenMinority releases a lock whose only reachable copy is frozen, while m0 hangs. The
// register has not adopted it. The release names its grant, as after WATCH, or else takes the hint.
func releaseOfFrozenMinority(namesGrant bool) func(*episode) {
	return func(e *episode) {
		e.healthyFrom = millis(4000)
		e.succeeds(0, 0, "the acquire", lockSwap(e.key, "a"))
		e.at(10, func() {
			release := unlockSwap(e.key, "a")
			if namesGrant {
				release.ID = e.masters[1].tagOf(e.key).ID
			}
			e.stallMasters(millis(2000), 0)
			e.freezeOn(1)
			e.masters[2].miss()
			e.on(0).mustApply(0, release)
		})
	}
}

func TestSimulatedReleaseAsksForTracesBesideAFreeze(t *testing.T) {
	for name, namesGrant := range map[string]bool{"by hint": false, "named grant": true} {
		t.Run(name, func(t *testing.T) { checkSeeds(t, 2, keyspaceScene(releaseOfFrozenMinority(namesGrant))) })
	}
}

// releaseOnSlowLinks releases a bare majority after m0 has stopped. Every round trip of the proxy
// takes over half of the timeout.
func releaseOnSlowLinks(proxy int) func(*episode) {
	return func(e *episode) {
		e.healthyFrom = millis(6000)
		e.succeeds(0, 0, "the acquire", lockSwap(e.key, "a"))
		e.at(10, func() {
			for _, l := range e.proxies[proxy].links {
				l.detour = millis(300)
			}
		})
		for i := range 3 {
			e.succeeds(11+1000*i, proxy, "a slow write", lockSwap(fmt.Sprint("other", i), "a"))
		}
		e.at(3000, func() {
			e.masters[2].del(e.key)
			e.masters[0].vanish()
			e.succeeds(0, proxy, "the release", unlockSwap(e.key, "a"))
		})
	}
}

func TestSimulatedReleaseOnSlowLinksAsksInItsFirstTry(t *testing.T) {
	for proxy := range 2 {
		checkSeeds(t, 2, keyspaceScene(releaseOnSlowLinks(proxy)))
	}
}

// A lone release of a bare majority needs a second round trip for its traces, but no long pause before it.
func TestSimulatedReleaseOnDistantMastersAsksPromptly(t *testing.T) {
	const roundTrip = 200
	checkSeeds(t, 2, keyspaceScene(func(e *episode) {
		e.healthyFrom = millis(3000)
		e.succeeds(0, 0, "the acquire", lockSwap(e.key, "a"))
		e.at(1000, func() {
			for _, l := range e.proxies[0].links {
				l.detour = millis(roundTrip / 2)
			}
			e.masters[2].del(e.key)
			e.masters[0].vanish()
		})
		e.ask(millis(1300), 0, unlockSwap(e.key, "a"), func(out *redlock.Outcome) {
			if !out.Applied || out.Elapsed > millis(2*roundTrip+20) {
				e.sim.fault("the release: applied %v after %v, %v", out.Applied, out.Elapsed, out.Err)
			}
		})
	}))
}
