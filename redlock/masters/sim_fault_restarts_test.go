package masters

import (
	"maps"
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
)

// This file runs rolling restarts of empty, snapshot and durable masters.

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
		m.s.end.noteRestartBesidePlaceholders(m, expected.RestartedVote)
		m.restartWhole()
	}
}

var restartKinds = []restartKind{restartsEmpty, restartsFromSnapshot, restartsDurable}

// maintenance reports whether rolling restarts are the only faults of a schedule. They must
// harm no lock, so the known limits excuse nothing there.
func (c *simConfig) maintenance() bool { return c.rolling != nil && c.calm }

// roll restarts one master after another, each as soon as the previous one is back. In
// maintenance it also waits for the repair of what that one has missed. That is much sooner
// than the stop signal allows, which sim_scene_masters_ok_to_stop_test.go follows.
func (s *sim) roll(turn int) {
	members := s.members()
	m := members[turn%len(members)]
	image, life := maps.Clone(m.store.entries), m.lives
	s.AfterFunc(s.stretched(0, 400), func() {
		s.poll(2*time.Millisecond, func() bool { return s.mayStop() && (!s.cfg.maintenance() || !s.hasBacklog()) }, func() {
			if s.now >= s.cfg.length {
				return
			}
			if m.lives == life {
				s.count.rolled++
				s.cfg.rolling(m, image)
				m.stopped = s.now + s.stretched(10, 500)
			}
			s.AfterFunc(m.stopped-s.now+shortTimeout, func() { s.roll(turn + 1) })
		})
	})
}

// mayStop reports whether every member votes at every proxy.
func (s *sim) mayStop() bool {
	return !slices.ContainsFunc(s.members(), func(m *simMaster) bool {
		return slices.ContainsFunc(s.proxies, func(p *simProxy) bool { return !p.reaches(m) })
	})
}

// hasBacklog reports whether a proxy knows of a write that a master has missed.
func (s *sim) hasBacklog() (found bool) {
	for _, p := range s.proxies {
		p.quorum.Owed(func(int, time.Duration) { found = true })
	}
	return found
}

// TestSimulationOfRollingRestarts restarts healthy masters one at a time.
func TestSimulationOfRollingRestarts(t *testing.T) {
	for i, name := range []string{"empty", "snapshot", "durable"} {
		t.Run(name, func(t *testing.T) {
			n := max(*simSchedules/25, 1)
			c := simulate(t, n, func(c *simConfig) { c.rolling, c.calm = restartKinds[i], true })
			if *simSeed == 0 && !t.Failed() && (c.rolled < 2*n || c.checked+c.aborted < n) {
				t.Errorf("too little happened in %d schedules: %+v", n, c)
			}
		})
	}
}
