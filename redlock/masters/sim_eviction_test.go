package masters

import "testing"

// evicting adds evictions to a schedule. Proxies do not die, because simulated masters store
// no baseline for their successors.
func evicting(c *simConfig) { c.scene, c.deaths, c.moves = (*sim).evictLater, false, false }

// evictLater has one master after another evict all client keys.
func (s *sim) evictLater() {
	s.AfterFunc(s.stretched(100, 900), func() {
		if s.calm() {
			return
		}
		if m := s.masters[s.rand.IntN(len(s.masters))]; len(m.names()) > 0 {
			m.durable = false // a restart resets the counter, and would hide the eviction
			m.lose(m.evict)
		}
		s.evictLater()
	})
}

func (m *simMaster) evict() {
	m.s.note("m%d evicts its locks", m.index)
	for _, name := range m.names() {
		m.del(name)
		m.evicted++
	}
}

func TestSimulationOfEvictions(t *testing.T) {
	n := *simSchedules / 20
	if c := simulate(t, n, evicting); *simSeed == 0 && !t.Failed() && c.grants < n {
		t.Errorf("only %d grants in %d schedules", c.grants, n)
	}
}

// A master that evicts again while it has no vote needs one recovery, not two.
func TestSecondEvictionCostsNoSecondRecovery(t *testing.T) {
	run := func(t *testing.T, format simFormat, seed uint64) {
		s := format.run(seed, func(c *simConfig) {
			c.stage(func(s *sim) {
				m := s.masters[1]
				s.try(0, 0, s.acquire("a"))
				s.at(100, func() { m.lose(m.evict); m.links[0].probe() })
				s.at(120, func() { m.evicted++; m.links[0].probe() })
			})
			c.proxies = 1
		})
		if report(t, seed, s); s.count.resynced != 1 || !s.masters[1].votes() {
			t.Errorf("seed %d: %d resyncs, votes %v; want one resync and a vote", seed, s.count.resynced, s.masters[1].votes())
		}
	}
	inBothFormats(t, func(t *testing.T, format simFormat) {
		for seed := range uint64(4) {
			run(t, format, seed)
		}
	})
	if omitsGrantIDs(0) {
		t.Run(format4.String(), func(t *testing.T) { run(t, format4, 0) })
	}
}
