package masters

import (
	"testing"

	"redlock-proxy/redlock"
)

// In these scenes m0 is away while proxy 0 releases a lock.

// restartAfterWake has m0 hang for some milliseconds. m1 restarts empty a second after it wakes.
func restartAfterWake(hang, grantedBy int) func(*sim) {
	return func(s *sim) {
		s.lasts(hang + s.roundsMs(5))
		s.try(0, grantedBy, s.acquire("a"))
		s.at(10, func() { s.stallMasters(millis(hang), 0) })
		s.try(500, 0, s.release("a"))
		m := s.masters[1]
		s.at(hang+1000, func() { m.lose(m.restartEmpty) })
		m.afterResync(func() {
			if len(m.names()) > 0 {
				s.fault("the resync has revived %q", m.names())
			}
		})
	}
}

// missRelease cuts proxy 0 off from m0 for four seconds.
func missRelease(s *sim) {
	s.lasts(6000)
	s.try(0, 0, s.acquire("a"))
	s.at(10, func() { s.block(0, 0, 3990) })
	s.try(20, 0, s.release("a"))
}

// reacquireRevived has a resync revive the lock on m1, and its client acquire it again.
func reacquireRevived(s *sim) {
	missRelease(s)
	s.at(3900, func() {
		s.masters[1].plant("a")
		s.masters[1].setTag(string(simKey), s.masters[0].tagOf(string(simKey)))
		s.block(1, 2, never)
		renew := s.acquireOrRenew("a")
		renew.Mine.TTL = lastTTL // a shortening would move the lock to the register
		s.try(0, 1, renew, func() { s.wantQuorum(s.roundsMs(1), "a") })
	})
}

// reuseDuringCheck uses the token again at about the time of the check. The acquire reaches m0
// first, then m1, and never m2.
func reuseDuringCheck(s *sim) {
	missRelease(s)
	s.AfterFunc(s.between(3950, 4250), func() {
		s.masters[0].miss()
		s.block(1, 1, 45)
		s.block(1, 2, never)
		s.ask(0, 1, s.acquire("a"), func(out *redlock.Outcome) {
			if !out.Applied {
				s.fault("the lock was not granted: %+v", out)
			}
			s.wantQuorum(s.roundsMs(1), "a")
		})
	})
}

func TestSimulatedLeftoversAreRemovedWhenTheirMasterReturns(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"short hang":               func(c *simConfig) { c.stage(restartAfterWake(2500, 0)); c.off.Leftovers = true },
		"long hang":                func(c *simConfig) { c.stage(restartAfterWake(10_000, 0)); c.off.Leftovers = true },
		"granted by another proxy": func(c *simConfig) { c.stage(restartAfterWake(2500, 1)); c.off.Leftovers = true },
		"two keys":                 func(c *simConfig) { c.stage(restartAfterWake(2500, 0)); c.off.Leftovers, c.several = true, true },
		"revived and acquired":     func(c *simConfig) { c.stage(reacquireRevived); c.off.Minority = true },
		"token reused":             func(c *simConfig) { c.stage(reuseDuringCheck); c.off.Twice, c.catch.withoutIDs = true, true },
	})
}
