package masters

import (
	"testing"
	"time"
)

// stepSeenLate has p1 see m1's clock step only after p0 has compensated it, and before m0 has confirmed
// that readmission to p1. m2 has lost its data, so no resync is possible, and a counter without a TTL
// would make a delayed restart last an hour.
func stepSeenLate(s *sim) {
	s.at(100, func() { s.increment(0, map[any]bool{}) })
	s.at(1400, func() {
		s.masters[2].lose(s.masters[2].restartEmpty)
		s.cut(0, 2, never)
		s.cut(1, 1, 9000)
		s.cut(1, 0, 14_000)
	})
	s.at(1500, func() { s.step(millis(300), 1) })
	s.succeeds(10_000, 0, "the acquire after the compensation", lockSwap("first", "a"))
	s.succeeds(25_000, 1, "the acquire through the late proxy", lockSwap("second", "a"))
	s.succeeds(25_000, 0, "the acquire through the other proxy", lockSwap("third", "a"))
}

func TestSimulatedStepSeenLateIsCompensatedAgain(t *testing.T) {
	runSchedules(t, recoverySeeds, func(seed uint64) *sim {
		return format4.run(seed, func(c *simConfig) {
			c.stage(stepSeenLate)
			c.proxies, c.length, c.settles = 2, 26*time.Second, quickSettle
		})
	})
}
