package masters

import (
	"maps"
	"slices"
	"testing"
)

// restartKind restarts a master. image is what it held some time ago.
type restartKind func(m *simMaster, image map[string]entry)

func restartsEmpty(m *simMaster, _ map[string]entry) {
	m.durable = false
	m.lose(m.restartEmpty)
}

func restartsFromSnapshot(m *simMaster, image map[string]entry) {
	m.lose(func() {
		m.s.note("m%d restarts from a snapshot", m.index)
		m.empty()
		m.store.entries, m.durable = image, false
		m.restart()
	})
}

func restartsDurable(m *simMaster, _ map[string]entry) {
	if m.durable = true; !m.lost && !m.replica {
		m.restartWhole()
	}
}

var restartKinds = []restartKind{restartsEmpty, restartsFromSnapshot, restartsDurable}

// maintenance reports whether rolling restarts are the only faults of a schedule. They must
// harm no lock, so the known limits excuse nothing there.
func (c *simConfig) maintenance() bool { return c.rolling != nil && c.calm }

// roll restarts one master after another, each as soon as the previous one is back.
func (s *sim) roll(turn int) {
	members := s.members()
	m := members[turn%len(members)]
	image, life := maps.Clone(m.store.entries), m.lives
	s.AfterFunc(s.between(0, 400), func() {
		s.once(s.mayStop, func() {
			if s.now >= s.cfg.length {
				return
			}
			if m.lives == life {
				s.count.rolled++
				s.cfg.rolling(m, image)
				m.stopped = s.now + s.between(10, 500)
			}
			s.AfterFunc(m.stopped-s.now+simTimeout, func() { s.roll(turn + 1) })
		})
	})
}

// mayStop reports whether every member votes at every proxy.
func (s *sim) mayStop() bool {
	return !slices.ContainsFunc(s.members(), func(m *simMaster) bool {
		return slices.ContainsFunc(s.proxies, func(p *simProxy) bool { return !p.reaches(m) })
	})
}

// TestSimulationOfRollingRestarts restarts healthy masters one at a time.
func TestSimulationOfRollingRestarts(t *testing.T) {
	for i, name := range []string{"empty", "snapshot", "durable"} {
		t.Run(name, func(t *testing.T) {
			n := max(*simSchedules/25, 1)
			c := simulate(t, n, func(c *simConfig) { c.rolling, c.calm = restartKinds[i], true })
			if *simSeed == 0 && !t.Failed() && (c.rolled < 2*n || c.checked < n) {
				t.Errorf("too little happened in %d schedules: %+v", n, c)
			}
		})
	}
}
