package masters

import (
	"testing"
	"time"
)

func TestSimulatedClockComparisonBesideASilentMaster(t *testing.T) {
	replies := map[time.Duration]bool{}
	s := format4.run(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			p := s.proxies[0]
			s.at(100, func() {
				s.block(0, 2, 200)
				s.step(time.Hour, 0)
				p.links[0].probe()
			})
			s.once(func() bool {
				if p.reconciler.comparing {
					replies[p.links[1].lastAt] = true
				}
				return s.now > millis(310)
			}, func() {
				if p.reconciler.comparing || p.links[0].u.check.steps != 1 {
					s.fault("the step was not found once m2 had answered")
				}
			})
		})
		c.proxies = 1
	})
	if report(t, 1, s); len(replies) < 2 || len(replies) > 50 {
		t.Errorf("m1 answered %d times in 200 ms, want 2 to 50", len(replies))
	}
}
