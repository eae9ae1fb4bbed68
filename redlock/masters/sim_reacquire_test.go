package masters

import (
	"testing"

	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
)

// In these scenes a client releases a lock through proxy 0, and then takes it again through
// another proxy with the same token. What is left of the release must not free that lock.

// reacquire sends a swap that cannot reach one master. If that gets the lock, a rival comes later.
func (s *sim) reacquire(ms int, swap redlock.Swap, without, rivalAfter int) {
	s.at(ms, func() {
		s.block(1, without, never)
		s.block(2, without, never)
		s.try(0, 2, swap, func() { s.rival(rivalAfter, 0) })
	})
}

// revivedByRepair has two proxies copy a lock to m0, one before its release and one after it.
// The release reaches m1 after a delay.
func revivedByRepair(delay int) func(*sim) {
	return func(s *sim) {
		lock, copied := s.acquire("a"), s.roundsMs(2)
		heal := func(proxy int) {
			for k := range lock.Keys() {
				s.proxies[proxy].quorum.Heal(lock.Part(k).Key)
			}
		}
		s.try(0, 0, lock)
		s.try(5, 2, s.onLock(readSwap([]byte("a")))) // so that its repair needs no pin, which would notice the release
		s.at(10, func() { s.masters[0].miss(); heal(2) })
		s.at(15, func() { heal(1) })
		s.at(copied-14, func() { s.proxies[2].links[2].back = s.now + millis(38) }) // delays its second read
		s.at(copied+20, func() {
			s.block(0, 1, delay)
			s.try(0, 0, s.release("a"))
		})
		s.reacquire(copied+27, s.acquireOrRenew("a"), 2, delay)
	}
}

// revivedByLateAcquire has the acquire reach m2 after the reply to a release that m1 has missed.
// That is after its deadline, which release 0.5.0 does not send.
func revivedByLateAcquire(s *sim) {
	late := s.lateMs()
	s.block(1, 2, late)
	s.try(0, 1, s.acquire("a"))
	s.at(5, func() {
		for _, g := range s.proxies[1].links[2].waiting {
			g.limit = 0
		}
		s.block(0, 1, late+20)
		s.try(0, 0, s.release("a"))
	})
	s.reacquire(late+5, s.acquireOrRenew("a"), 0, 30)
}

// extendAfterFailedRelease has a release fail, because all of its tries reach m1 and m2 too late.
func extendAfterFailedRelease(s *sim) {
	s.try(0, 0, s.acquire("a"))
	s.at(5, func() {
		s.block(0, 1, 1220)
		s.block(0, 2, 1220)
		s.ask(0, 0, s.release("a"), func(out *redlock.Outcome) {
			if out.Err == nil {
				s.fault("the release did not fail: %+v", out)
			}
			s.reacquire(1, s.onLock(extendSwap("", "a")), 0, 30)
		})
	})
}

func TestSimulationOfReacquiresCatches(t *testing.T) {
	resent, handedOff := int(timing.DefaultTimeout.Milliseconds())+10, int(timing.For(0).Aftermath().Milliseconds())+10
	stage := func(c *simConfig, scene func(*sim)) { c.stage(scene); c.proxies, c.unique = 3, false }
	catches(t, map[string]func(*simConfig){
		"slow release after repair":     func(c *simConfig) { stage(c, revivedByRepair(30)); c.off.Probation = true },
		"repeated release after repair": func(c *simConfig) { stage(c, revivedByRepair(resent)); c.off.Probation = true },
		"handoff after repair":          func(c *simConfig) { stage(c, revivedByRepair(handedOff)); c.off.Probation = true },
		"two keys after repair":         func(c *simConfig) { stage(c, revivedByRepair(30)); c.off.Probation, c.several = true, true },
		"repeated after a late acquire": func(c *simConfig) { stage(c, revivedByLateAcquire); c.off.Final = true },
		"repeated after an error":       func(c *simConfig) { stage(c, extendAfterFailedRelease); c.off.Final = true },
	})
}

// TestRepairedCopyCountsAfterItsProbation renews a lock whose quorum depends on a repaired copy.
func TestRepairedCopyCountsAfterItsProbation(t *testing.T) {
	play(t, 2, func(c *simConfig) {
		c.stage(func(s *sim) {
			renews := func(ms int, swap redlock.Swap, want bool) {
				s.ask(millis(ms), 0, swap, func(out *redlock.Outcome) {
					if out.Applied != want || !want && out.Err == nil {
						s.fault("got %+v, want success %v or else an error", out, want)
					}
				})
			}
			s.try(0, 0, s.acquire("a"))
			s.at(10, func() { s.masters[0].miss(); s.proxies[1].quorum.Heal(simKey) })
			copied := 100 + s.roundsMs(2)
			trusted := copied + int(s.proxies[1].quorum.Probation().Milliseconds())
			s.lasts(trusted)
			s.at(copied, s.masters[1].vanish)
			renews(copied+100, s.acquireOrRenew("a"), false)
			renews(copied+100+s.lateMs(), s.onLock(extendSwap("", "a")), true)
			renews(trusted, s.acquireOrRenew("a"), true)
		})
		c.unique, c.legacy = false, false
	})
}

// TestRetryDoesNotRenewItsOwnAttempt has a grant come too late, so that it is rolled back and
// retried. Both attempts reach m1 before the rollback, which is bound to the copy's expiry.
func TestRetryDoesNotRenewItsOwnAttempt(t *testing.T) {
	play(t, 2, func(c *simConfig) {
		c.stage(func(s *sim) {
			late := int(s.cfg.times().MaxSlack().Milliseconds()) + 3
			for _, l := range s.proxies[0].links {
				l.back = s.now + millis(late)
			}
			s.block(0, 1, late+5)
			s.try(0, 0, s.acquireOrRenew("a"))
			s.wantQuorum(late+15, "a")
			s.at(late+15, func() {
				if m := s.masters[1]; m.holds("a") && m.tagOf(string(simKey)) != s.masters[0].tagOf(string(simKey)) {
					s.fault("m1 keeps the attempt that was rolled back")
				}
			})
		})
		c.unique, c.legacy = false, false
	})
}
