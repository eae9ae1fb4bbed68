package masters

import (
	"testing"

	"redlock-proxy/redlock"
)

// TestSimulationOfCleanupCatches shows what clients notice without the rules whose loss the
// excuses of random schedules can hide. Each scene disables only one of them.
func TestSimulationOfCleanupCatches(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"cleanup after a release": func(c *simConfig) { c.stage(restartAfterOvertakingRelease); c.unique, c.off.Released = false, true },
		"handoff":                 func(c *simConfig) { c.stage(heldAcrossStalls(0)); c.unique, c.off.Handoff = false, true },
	})
}

// restartAfterOvertakingRelease has a release reach m2 before the acquire. Then m0 restarts
// empty, and must not receive the leftover. No master stalls, so the handoff does not help.
func restartAfterOvertakingRelease(s *sim) {
	s.lasts(8000)
	s.block(0, 2, 30)
	s.try(0, 0, s.acquireForLong("a"), func() {
		s.try(0, 1, s.release("a"), func() {
			s.at(40, func() { s.masters[0].lose(s.masters[0].restartEmpty) })
		})
	})
	s.ask(millis(8000), 1, s.acquire("next"), func(out *redlock.Outcome) {
		if !out.Applied {
			s.fault("a released lock cannot be acquired: %+v", out)
		}
	})
}
