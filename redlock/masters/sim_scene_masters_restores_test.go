package masters

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

// This file has the scenes of restored masters and overlapping restarts. See "Stamps" in README.md.

// In these scenes all masters are durable. They get stamps at the start, after a second, and then
// every five seconds.

func durableScene(scene func(*sim), disable func(*simConfig)) func(*simConfig) {
	return func(c *simConfig) {
		c.stage(func(s *sim) { s.makeDurable(); scene(s) })
		c.length = 30 * time.Second
		disable(c)
	}
}

func TestSimulationOfRestoresCatches(t *testing.T) {
	noStamps := func(c *simConfig) { c.skip.recovery.Stamps = true }
	catches(t, map[string]func(*simConfig){
		"majority restored":               durableScene(goBack(2, simImage.restore, underProxies), noStamps),
		"majority reverted":               durableScene(goBack(2, simImage.revert, underProxies), noStamps),
		"all restored":                    durableScene(goBack(3, simImage.restore, underProxies), noStamps),
		"reverted on a connection":        durableScene(reloadUnderConnections, noStamps),
		"only a reader survives":          durableScene(goBack(3, simImage.restore, withoutWriter), func(c *simConfig) { c.skip.recovery.Learn = true }),
		"only a master survives":          durableScene(goBack(2, simImage.restore, (*sim).withoutProxies), func(c *simConfig) { c.skip.recovery.Listed = true }),
		"only a master survives a revert": durableScene(goBack(2, simImage.revert, (*sim).withoutProxies), func(c *simConfig) { c.skip.recovery.Listed = true }),
	})
}

func TestSimulationOfOverlapsCatches(t *testing.T) {
	noDoubt := func(c *simConfig) { c.skip.recovery.Doubt = true }
	catches(t, map[string]func(*simConfig){
		"leftover copied":                    durableScene(releaseBeforeOverlap(false), noDoubt),
		"leftover disputes the next lock":    durableScene(releaseBeforeOverlap(true), noDoubt),
		"leftover after a chain of restarts": durableScene(releaseBeforeChain, noDoubt),
		"target is not durable":              durableScene(lossyRestartInOverlap, func(c *simConfig) { c.skip.recovery.Survived = true }),
		"target has no known stamp":          durableScene(imageFromOlderRelease, func(c *simConfig) { c.skip.recovery.Matches = true }),
		"target has an old stamp":            durableScene(imageInOverlap, func(c *simConfig) { c.skip.recovery.Matches, c.skip.recovery.Stamps = true, true }),
		"source never left":                  durableScene(twoYoungImages, func(c *simConfig) { c.skip.recovery.Stayed = true }),
		"no outage":                          durableScene(lostFsyncWithoutOutage, func(c *simConfig) { c.masters, c.skip.recovery.Outage = 5, true }),
	})
}

// A resync begins before the proxies know why its target's clock has moved.
func TestSimulatedClockComparisonInOverlap(t *testing.T) {
	for name, scene := range map[string]func(*sim){
		"an intact target gets no leftover": func(s *sim) {
			releaseBeforeOverlap(false)(s)
			s.at(8000, func() { s.stepBeforeResync(-time.Second) })
		},
		"a target that lost a lock gets it back": func(s *sim) {
			s.holdLong(100, "a")
			s.at(3000, func() {
				s.masters[2].miss()
				s.masters[0].away(millis(4000))
				s.masters[1].away(millis(5000))
			})
			s.at(8000, func() { s.stepBeforeResync(2 * millis(lastTTL)) })
			s.lateRival(18_000)
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, 4, durableScene(scene, func(*simConfig) {})) })
	}
}

// stepBeforeResync steps the clock of m1 just before its next resync. The answers of m2 are late,
// so the comparison of the clocks ends after the resync has begun.
func (s *sim) stepBeforeResync(by time.Duration) {
	restoring := func() bool {
		return slices.ContainsFunc(s.proxies, func(p *simProxy) bool { return p.links[1].u.restoring.Load() })
	}
	s.once(restoring, func() {
		s.AfterFunc(s.proxies[0].reconciler.roundsEnd()-millis(50), func() {
			s.step(by, 1)
			for i, p := range s.proxies {
				s.delayAnswers(i, 150, 2)
				p.links[1].u.worker.probe()
			}
		})
	})
}

// TestSimulationOfOverlappingRestarts excuses nothing unless there are other faults.
func TestSimulationOfOverlappingRestarts(t *testing.T) {
	n := max(*simSchedules/40, 1)
	t.Run("alone", func(t *testing.T) { simulate(t, n, onlyOverlaps) })
	t.Run("with faults", func(t *testing.T) { simulate(t, n, func(c *simConfig) { c.calm, c.overlaps = false, true }) })
}

func TestSimulationOfRestores(t *testing.T) {
	n := max(*simSchedules/40, 1)
	t.Run("alone", func(t *testing.T) { simulate(t, n, onlyRestores) })
	t.Run("with faults", func(t *testing.T) {
		simulate(t, n, func(c *simConfig) { c.calm, c.deaths, c.restores = false, false, true })
	})
}

func TestSimulationOfRandomRestartsCatches(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"overlaps": func(c *simConfig) { onlyOverlaps(c); c.skip.recovery.Doubt = true },
		"restores": func(c *simConfig) { onlyRestores(c); c.skip.recovery.Stamps = true },
	})
}

func onlyOverlaps(c *simConfig) {
	c.calm, c.rolling, c.changes, c.overlaps, c.scene = true, nil, false, true, (*sim).overlap
}

func onlyRestores(c *simConfig) {
	c.calm, c.rolling, c.changes, c.restores, c.scene = true, nil, false, true, (*sim).restoreSome
}

// lateRival is rival through whichever proxy is the first by then.
func (s *sim) lateRival(ms int) { s.at(ms, func() { s.rival(0, 0) }) }

func underProxies(_ *sim, fault func()) { fault() }

func withoutWriter(s *sim, fault func()) { s.proxies[1].die(); fault() }

// goBack puts n masters back to images from before a grant. The second proxy starts late, so it
// writes the stamps, and the first only reads them.
func goBack(n int, how func(simImage, time.Duration), around func(*sim, func())) func(*sim) {
	return func(s *sim) {
		var images []simImage
		s.proxies[1].die()
		s.at(1300, func() { s.proxies[1] = newSimProxy(s, 1); s.proxies[1].Open() })
		for _, l := range s.proxies[0].links {
			l.master.raiseHorizon(3 * lastTTL) // a new longest TTL would have every proxy write
		}
		s.at(1400, func() { s.masters[0].raiseHorizon(3 * lastTTL) })
		s.at(4000, func() {
			for _, m := range s.masters[:n] {
				images = append(images, m.image())
			}
		})
		s.holdLong(4100, "a")
		s.at(26_000, func() {
			around(s, func() {
				for _, i := range images {
					how(i, 0)
				}
			})
		})
		s.lateRival(31_000)
	}
}

// reloadUnderConnections replaces the data of a majority, whose connections stay open.
func reloadUnderConnections(s *sim) {
	for _, m := range s.masters[:2] {
		s.at(100, func() {
			image := m.image()
			s.at(8000, func() { m.store.entries = image.entries })
		})
	}
	s.holdLong(200, "a")
	s.lateRival(15_000)
}

// releaseBeforeOverlap has m0 miss a release, and return while m1 is away too.
func releaseBeforeOverlap(changesHands bool) func(*sim) {
	return func(s *sim) {
		s.holdLong(100, "a")
		s.at(200, func() { s.masters[0].away(millis(7000)) })
		s.try(400, 0, s.release("a"))
		s.at(6000, func() { s.masters[1].away(millis(2000)) })
		if !changesHands {
			s.holdLong(18_000, "b")
			return
		}
		s.holdLong(500, "b")
		s.mustApply(18_000, s.onLock(extendSwap("", "b")), "a held lock cannot be extended")
	}
}

// releaseBeforeChain has m0 miss a release, and return just before the last master leaves.
func releaseBeforeChain(s *sim) {
	s.holdLong(100, "a")
	s.at(200, func() { s.masters[0].away(millis(7000)) })
	s.try(400, 0, s.release("a"))
	s.at(6000, func() { s.masters[1].away(millis(3000)) })
	s.at(7500, func() { s.masters[2].away(millis(3000)) })
	s.holdLong(18_000, "b")
}

// holderReturnsFirst has m0 and m1 hold a lock and restart. m1 returns later, without the lock.
func holderReturnsFirst(s *sim) {
	s.masters[1].miss()
	s.masters[2].miss()
	s.masters[0].away(millis(4000))
	s.masters[1].away(millis(5000))
	s.lateRival(10_000)
}

func lossyRestartInOverlap(s *sim) {
	s.holdLong(100, "a")
	s.at(3000, func() { holderReturnsFirst(s); s.masters[1].durable = false })
}

func imageInOverlap(s *sim) {
	image := s.masters[1].image()
	s.holdLong(100, "a")
	s.at(3000, func() { holderReturnsFirst(s); image.restore(millis(5000)) })
}

// imageFromOlderRelease replaces the proxies during the outage. The old ones wrote no stamps.
func imageFromOlderRelease(s *sim) {
	s.holdLong(100, "a")
	s.at(3000, func() {
		s.withoutProxies(func() {
			for _, m := range s.masters {
				m.del(codec.StampKey(simQuorum))
				m.del(codec.OffsetsKey(simQuorum))
			}
			holderReturnsFirst(s)
		})
	})
}

// twoYoungImages restores m1 and m2 from images that have their last stamps.
func twoYoungImages(s *sim) {
	s.at(3000, func() {
		for i, m := range s.masters[1:] {
			image := m.image()
			s.at(100, func() { image.restore(millis(1000 + 1000*i)) })
		}
		s.holdLong(10, "a")
		s.lateRival(8000)
	})
}

// lostFsyncWithoutOutage restarts one of a lock's three holders without it. Meanwhile the other
// two reconnect, one at a time.
func lostFsyncWithoutOutage(s *sim) {
	s.holdLong(100, "a")
	s.at(3000, func() {
		for _, m := range s.masters[2:] {
			m.miss()
		}
		s.masters[2].away(millis(2000))
		s.at(200, s.masters[0].broken)
		s.at(1000, s.masters[1].broken)
		s.lateRival(8000)
	})
}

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
