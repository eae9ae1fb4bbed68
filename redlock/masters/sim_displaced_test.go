package masters

import (
	"slices"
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

// noteReplacedSource precedes the copy of a dead token to an intact master. It marks the token if its
// only source is the old server at a moved address. See [expected.ReplacedSource].
func (e *simEnd) noteReplacedSource(s *sim, key, token string) {
	holds := func(m *simMaster) bool {
		held := m.held(key)
		return held.Lock() != nil && held.Lock().Value == token
	}
	replaced := func(m *simMaster) bool { return m.split() && holds(m.before) }
	if !slices.ContainsFunc(s.members(), holds) && slices.ContainsFunc(s.members(), replaced) {
		e.replaced[token] = true
	}
}

// The old server of m0 has missed a release. It keeps running while all three members restart.
func TestSimulatedReplacedSource(t *testing.T) {
	value := ""
	s := format4.run(1, durableScene(func(s *sim) {
		s.at(2000, func() {
			m := s.masters[0]
			m.plant("a")
			s.end.release("a")
			m.moveAddress(func(l *simLink) bool { l.pinned = true; return true })
			for i, each := range s.masters {
				each.away(millis(1000 * i))
			}
		})
		s.at(15_000, func() { newEpisode(s).get(string(simKey), func(got string) { value = got }) })
	}, func(c *simConfig) { c.skip.scrub = true }))
	if report(t, 1, s); value != "a" || !s.end.replaced["a"] {
		t.Errorf("got %q and %v; delete the entry if it is fixed", value, s.end.replaced)
	}
}
