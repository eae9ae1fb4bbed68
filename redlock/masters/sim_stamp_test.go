package masters

import (
	"testing"

	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

func TestSimulatedStampRules(t *testing.T) {
	for name, scene := range map[string]func(*sim){
		"a list that is newer than the reading": honest(func(s *sim) { s.at(15_000, s.masters[2].broken) }),
		"a resync by an older release":          honest(resyncWithoutStamp),
		"a restart from a snapshot":             honest(restartThatIsNotDurable),
		"an admission without a stamp":          restoreAfterUnstampedAdmission,
		"ADMIT FORCE through a new proxy":       forceAfterRestore,
		"a new proxy that admits first":         goBack(3, simImage.restore, behindNewProxy),
		"a new proxy that connects first":       goBack(3, simImage.restore, besideNewProxy),
		"a watermark that went back":            reloadAllUnderConnections,
	} {
		t.Run(name, func(t *testing.T) { play(t, 6, durableScene(scene, func(*simConfig) {})) })
	}
}

// honest fails if the first proxy takes a master of the scene for restored.
func honest(scene func(*sim)) func(*sim) {
	return func(s *sim) {
		scene(s)
		for _, l := range s.proxies[0].links {
			s.poll(millis(50), func() bool { return l.u.gap == reasonWentBack }, func() { s.fault("m%d was taken for restored", l.index) })
		}
	}
}

// resyncWithoutStamp refills and restarts m0 while the first proxy cannot reach it.
func resyncWithoutStamp(s *sim) {
	m := s.masters[0]
	s.at(2000, func() { s.block(0, 0, 8000); m.broken(); m.flush() })
	s.at(8000, func() {
		s.proxies[1].die()
		m.del(codec.StampKey(simQuorum))
		m.away(0)
	})
}

func restartThatIsNotDurable(s *sim) {
	image := s.masters[0].image()
	s.at(3000, func() { restartsFromSnapshot(image.of, image.entries) })
}

// restoreAfterUnstampedAdmission restores m1 just after a resync, with a clock that is behind.
// While the clocks are compared, it receives the record of that admission.
func restoreAfterUnstampedAdmission(s *sim) {
	m := s.masters[1]
	image := m.image()
	s.holdLong(100, "a")
	s.at(2000, func() { m.away(0) })
	m.afterResync(func() {
		s.masters[0].miss()
		s.masters[2].vanish()
		image.restore(0)
		m.offset -= millis(500)
		s.lateRival(5000)
	})
}

// forceAfterRestore takes all records back by several serials. The first proxy must accept one
// override through a proxy that never saw those.
func forceAfterRestore(s *sim) {
	s.holdLong(100, "a")
	for i, m := range s.masters {
		image := m.image()
		s.at(2000+3000*i, func() { m.away(0) })
		s.at(15_000, func() { image.restore(0) })
		s.at(18_000, func() {
			p := s.proxies[1]
			p.Start(func() { p.reconciler.give(i, membership.Force) })
		})
	}
	s.at(14_000, s.proxies[1].die)
	s.at(15_500, func() { s.revive(1) })
	s.holdLong(22_000, "b")
}

// behindNewProxy lets a new proxy readmit and stamp the masters before the survivor reaches them.
func behindNewProxy(s *sim, fault func()) {
	s.proxies[1].die()
	s.revive(1)
	for i := range s.masters {
		s.block(0, i, 3000)
	}
	fault()
	s.rival(6500, 1)
}

// besideNewProxy has a new proxy connect, and ask for the lock, just before the survivor does.
func besideNewProxy(s *sim, fault func()) {
	s.proxies[1].die()
	fault()
	p := newSimProxy(s, 1)
	s.proxies[1], p.reconciler.hears = p, millis(500) // a simulated proxy reconnects within 350 ms
	p.Open()
	for ms := 10; ms < 1000; ms += 100 {
		s.rival(ms, 1)
	}
}

// reloadAllUnderConnections also takes every watermark back, which looks like a measurement.
func reloadAllUnderConnections(s *sim) {
	for _, m := range s.masters {
		image := m.image()
		s.at(8000, func() { m.store.entries = image.entries })
	}
	s.holdLong(200, "a")
	s.lateRival(29_000)
}
