package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

func lossDuringRefill(victim int, fault func(*simMaster)) func(*simConfig) {
	return changeScene(5, func(s *sim) {
		s.command(0, SetChange{Remove: "m4"})
		s.at(400, func() { fault(s.masters[victim]) })
		s.wantService(7000, 0)
	})
}

// skippedRefills hides m3 from the proxy during the refills of m0 and m1. The lock is on m2, m3
// and the leaver, so a set of four would have no majority for it.
func skippedRefills(s *sim) {
	s.masters[0].miss()
	s.masters[1].miss()
	s.command(0, SetChange{Remove: "m4"})
	s.at(400, func() { s.cut(0, 3, 500) })
	s.once(func() bool { return s.masters[2].stored().Admitted[1].Serial == 3 }, func() { s.block(0, 2, 800) })
	s.once(func() bool { return s.masters[0].stored().Epoch > 0 }, func() {
		if !s.masters[0].holds("a") && !s.masters[1].holds("a") {
			s.fault("a held lock is left on two of four masters")
		}
	})
	s.wantService(7000, 0)
}

func TestSimulatedLossDuringRemovalFromFive(t *testing.T) {
	forEachLoss(t, 5, lossDuringRefill)
	catches(t, map[string]func(*simConfig){
		"resume": withoutRule(rules.Change{Resume: true}, lossDuringRefill(3, (*simMaster).vanish)),
		"cancel": withoutRule(rules.Change{Cancel: true}, func(c *simConfig) { changeScene(5, skippedRefills)(c); c.skip.scrub = true }),
	})
}

func TestSimulatedRefillIsNotSkippedAfterALoss(t *testing.T) {
	for name, loss := range map[string]func(*simMaster){
		"flush":      (*simMaster).flush,
		"restart":    (*simMaster).restartBehind,
		"eviction":   (*simMaster).evict,
		"clock step": func(m *simMaster) { m.offset, m.step = m.offset+time.Hour, m.step+time.Hour },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, changeScene(5, func(s *sim) {
				m := s.masters[0]
				s.command(0, SetChange{Remove: "m4"})
				s.at(400, func() { m.lose(func() { loss(m) }); s.masters[3].vanish() })
				s.at(5000, func() {
					if s.proxies[0].reaches(m) || s.proxies[1].reaches(m) {
						s.fault("m0 votes without a resync")
					}
				})
			}))
		})
	}
}
