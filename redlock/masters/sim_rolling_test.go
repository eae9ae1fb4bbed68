package masters

import (
	"maps"
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock/internal/rules"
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
// than the stop signal allows, which sim_stop_test.go follows.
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

// releaseOvertakesAcquire has an acquire reach m0 after its release through another proxy. The
// next holder gets m1 and m2, and m2 stops before any repair.
func releaseOvertakesAcquire(e *episode) {
	e.block(0, 0, 20)
	e.on(0).mustApply(0, lockSwap(e.key, "first"))
	e.at(5, func() { e.on(1).mustApply(0, unlockSwap(e.key, "first")) })
	e.at(25, func() { e.on(2).mustApply(0, lockSwap(e.key, "second")) })
	e.at(30, func() {
		restartsEmpty(e.masters[2], nil)
		e.masters[2].stopped = e.now + millis(300)
	})
	e.at(2500, func() { e.mustApply(0, extendSwap(e.key, "second")) })
}

func TestSimulatedStopJustAfterALockChangedHands(t *testing.T) {
	run := alsoInFormat3(func(seed uint64, off rules.Off, format simFormat) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, format: format})
		s.begin(releaseOvertakesAcquire)
		return s.finish(3 * time.Second)
	})
	checkSeeds(t, 16, run)
	if len(run(1, rules.Off{Overtaken: true}).faults) == 0 {
		t.Error("the scene also passes without the rule")
	}
}

// releaserStopsBeforeRepair has an acquire reach m0 after its release through another proxy. That
// proxy stops before its first repair, while m2 restarts empty.
func releaserStopsBeforeRepair(e *episode) {
	e.block(0, 0, 20)
	e.on(0).mustApply(0, lockSwap(e.key, "first"))
	e.at(5, func() { e.on(1).mustApply(0, unlockSwap(e.key, "first")) })
	e.at(100, func() {
		restartsEmpty(e.masters[2], nil)
		e.masters[2].stopped = e.now + millis(300)
	})
	e.at(300, func() { e.proxies[1].die() })
	e.at(4000, func() { e.on(2).mustApply(0, lockSwap(e.key, "second")) })
}

func TestSimulatedStopOfAProxyWhoseReleaseOvertookTheAcquire(t *testing.T) {
	checkSeeds(t, 8, func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off})
		s.begin(releaserStopsBeforeRepair)
		return s.finish(5 * time.Second)
	})
}

// acquireLongAfterRelease has an acquire reach m0 shortly before its deadline, after the release's
// first repetition and its repair. Then m2 restarts, before the granting proxy has removed the copy.
func acquireLongAfterRelease(e *episode) {
	e.proxies[1].quorum.Heal([]byte("other")) // so that the next repair is due in 300 ms
	e.at(700, func() {
		e.block(0, 0, 800)
		e.on(0).mustApply(0, lockSwap(e.key, "first"))
		e.at(5, func() { e.on(1).mustApply(0, unlockSwap(e.key, "first")) })
	})
	e.at(3200, func() { restartsEmpty(e.masters[2], nil) })
	e.at(7000, func() { e.on(2).mustApply(0, lockSwap(e.key, "second")) })
}

func TestSimulatedAcquireLongAfterItsRelease(t *testing.T) {
	checkSeeds(t, 4, func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, skip: skips{scrub: true}})
		s.begin(acquireLongAfterRelease)
		return s.finish(8 * time.Second)
	})
}
