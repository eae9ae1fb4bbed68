package masters

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"
)

func (l *simLink) clientID() string {
	return fmt.Sprint(l.proxy.slot, "/", l.proxy.startedAt, "/", l.generation)
}

func (c *simIO) activeProxies(ctx context.Context, among []string) (active []string, err error) {
	err = c.do(ctx, func(m *simMaster) {
		for _, l := range m.links {
			if l.up() && l.s.now-l.arrival < proxySilence && (among == nil || slices.Contains(among, l.clientID())) {
				active = append(active, l.clientID())
			}
		}
	})
	return active, err
}

// vanishAfterYes calls vanish at the first "OK to stop". When that calls gone, m2 is left with a
// half-sent acquire, which must be removed before the next yes.
func vanishAfterYes(vanish func(s *sim, gone func())) func(*simConfig) {
	return func(c *simConfig) {
		c.stage(func(s *sim) {
			m, began, goneAt, allowed := s.masters[2], false, millis(never), false
			s.operate(func() {
				if !began {
					began = true
					vanish(s, func() { m.plant("dead"); m.tagLeftover(string(simKey)); goneAt = s.now })
				}
				// An earlier yes may still be on its way.
				if allowed = s.now > goneAt+millis(5); allowed && m.holds("dead") {
					s.fault("OK to stop while m2 has the leftover of a vanished proxy")
				}
			})
			s.AfterFunc(s.cfg.length, func() {
				if !allowed {
					s.fault("no OK to stop after the proxy has vanished")
				}
			})
		})
		c.length, c.skip.scrub = 10*time.Second+c.signalBound(), true
	}
}

func TestSimulatedOKToStopAwaitsAVanishedProxy(t *testing.T) {
	allRestart := vanishAfterYes(func(s *sim, gone func()) {
		for slot, p := range s.proxies {
			p.die()
			s.revive(slot)
		}
		gone()
	})
	hangs := vanishAfterYes(func(s *sim, gone func()) {
		s.proxies[1].pause(proxySilence + proxiesPeriod + time.Second)
		s.AfterFunc(proxySilence, gone)
	})
	joinsAndDies := vanishAfterYes(func(s *sim, gone func()) {
		p := newSimProxy(s, len(s.proxies))
		s.proxies = append(s.proxies, p)
		p.Open()
		s.AfterFunc(3*verifyPeriod, func() { p.die(); s.revive(p.slot); gone() })
	})
	catches(t, map[string]func(*simConfig){
		"all proxies restart":  func(c *simConfig) { allRestart(c); c.skip.recovery.Vanished = true },
		"a proxy falls silent": func(c *simConfig) { hangs(c); c.skip.recovery.Vanished = true },
		"a later proxy dies":   func(c *simConfig) { joinsAndDies(c); c.skip.recovery.Joined = true },
	})
}

// leftoverOfDeadProxy has nobody ask for "OK to stop".
func leftoverOfDeadProxy(s *sim) {
	for _, p := range s.proxies {
		p.Start(func() { newVerifier(p.database(), "host").run(simContext) })
	}
	m := s.masters[2]
	s.at(5000, func() { s.proxies[1].die(); m.plant("dead"); m.tagLeftover(string(simKey)) })
	s.lasts(20_000)
	s.at(20_000, func() {
		if m.holds("dead") {
			s.fault("m2 keeps the leftover of a dead proxy")
		}
	})
}

func TestSimulatedLeftoverOfADeadProxyNeedsNoScrub(t *testing.T) {
	catches(t, map[string]func(*simConfig){"death not noticed": func(c *simConfig) {
		c.stage(leftoverOfDeadProxy)
		c.skip.scrub, c.skip.recovery.Vanished = true, true
	}})
}
