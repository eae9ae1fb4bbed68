package masters

import (
	"testing"

	"redlock-proxy/redlock/internal/rules"
)

// witnessOfMoveEmptied points the address of m0 to a new server, but proxy 1 keeps reaching the old one.
// After a grant on the new server, m1 loses the only record of the move that proxy 1 can read.
func witnessOfMoveEmptied(s *sim) {
	s.lasts(20_000)
	s.at(20, func() {
		stale := s.proxies[1].links[0]
		s.masters[0].moveAddress(func(l *simLink) bool { return l == stale })
		stale.pinned = true
	})
	s.succeeds(6000, 0, "the acquire", s.acquireForLong("a"))
	s.at(7000, func() {
		s.cut(0, 1, never)
		s.masters[1].lose(s.masters[1].restartEmpty)
	})
	s.rival(12_000, 1)
}

func TestSimulationOfDisplacementCatches(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"a displaced server is forgotten": func(c *simConfig) {
			c.stage(witnessOfMoveEmptied)
			c.masters, c.skip.change = 2, rules.Change{Displaced: true}
		},
	})
}
