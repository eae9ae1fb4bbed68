package masters

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"redlock-proxy/redlock/health"
)

// This file has the rollouts that follow "OK to stop", and its scenes. See internal/converge/README.md.

// signalBound is how long the signal may take once every member votes at every proxy. It covers
// the lease of a dead proxy, the last report of a missing member, and the repairs.
func (c *simConfig) signalBound() time.Duration {
	return 9500*time.Millisecond + 10*c.times().RoundsEnd()
}

// simOperator asks random proxies whether a master may be stopped, all the time.
type simOperator struct {
	*sim
	signals map[*simProxy]signal
	since   time.Duration // the last yes, the last time with faults or without a vote, or the end of a dead proxy's lease
	yes     func()
}

func (s *sim) operate(yes func()) {
	o := &simOperator{sim: s, signals: map[*simProxy]signal{}, yes: yes}
	o.ask()
}

// signalOf starts the verifier and the readiness marks of a proxy, once.
func (o *simOperator) signalOf(p *simProxy) signal {
	g, started := o.signals[p]
	if !started {
		p.reconciler.off.Compare, p.reconciler.off.Missing = o.cfg.skip.compare, o.cfg.skip.missing
		g = signal{newVerifier(p.database(), fmt.Sprint("p", p.slot)), func(context.Context) ([]*verifier, error) { return nil, nil }}
		o.signals[p] = g
		p.Start(func() { g.root.run(simContext) })
		p.Start(func() { g.markReadiness(simContext) })
	}
	return g
}

func (o *simOperator) ask() {
	if o.now > o.cfg.length {
		return
	}
	for _, p := range o.proxies {
		if g := o.signalOf(p); p.dead && g.root.comparing.Swap(false) { // its lease is long on slow masters
			for _, m := range o.masters {
				_, ttl, _ := m.get(verifiedKey(simQuorum))
				o.since = max(o.since, o.now+millis(int(ttl)))
			}
		}
	}
	o.since = max(o.since, o.lateLease)
	if !o.mayStop() || !o.calm() {
		o.since = max(o.since, o.now)
	}
	p, waiting := o.proxies[o.rand.IntN(len(o.proxies))], true
	next := func() {
		if waiting {
			waiting = false
			o.AfterFunc(o.stretched(0, 40), o.ask)
		}
	}
	o.AfterFunc(max(millis(200), o.cfg.times().StopQuery()), next) // the timeout of OKToStop
	p.Start(func() {
		if stop := o.signalOf(p).confirm(simContext); waiting {
			o.hear(p, stop)
			next()
		}
	})
}

func (o *simOperator) hear(p *simProxy, stop health.Stop) {
	switch {
	case stop.OK:
		o.since = o.now
		o.yes()
	case o.now > o.since+o.cfg.signalBound():
		o.fault("all have voted for %v, and p%d says: %s", o.cfg.signalBound(), p.slot, stop.Sentence())
	}
}

// simRollout restarts the next master as soon as a signal says yes. Its holders must see no error.
type simRollout struct {
	*sim
	holders []*bystander
	turn    int
	image   map[string]entry // of the next master
}

// rollout configures rolling restarts that follow the answers of proxies, or the readiness marks.
// The scrub is off, as if its pass over many keys took longer than the schedule.
func (c *simConfig) rollout(byMarks bool) {
	*c = simConfig{masters: c.masters, proxies: max(c.proxies, 2), clients: 2, tokens: c.tokens, format: c.format, unique: c.unique,
		timeouts: c.timeouts, length: 25 * time.Second, calm: true, skip: skips{scrub: true}}
	c.scene = func(s *sim) {
		r := &simRollout{sim: s, image: map[string]entry{}}
		for i := range 8 {
			b := &bystander{episode: &episode{keyspaceSim: &keyspaceSim{sim: s}, key: fmt.Sprint("b", i)}}
			r.holders = append(r.holders, b)
			b.next()
		}
		if byMarks {
			s.operate(func() {})
			r.probe()
		} else {
			s.operate(r.restartNext)
		}
	}
}

// allMarkedReady reports whether every master would pass its readiness probe.
func (s *sim) allMarkedReady() bool {
	for _, m := range s.masters {
		if mark, _, _ := m.get(readyKey); string(mark) != m.id.Run {
			return false
		}
	}
	return true
}

// probe is a disruption budget over readiness probes that have no patience.
func (r *simRollout) probe() {
	if r.allMarkedReady() {
		r.restartNext()
	}
	if r.now < r.cfg.length {
		r.at(10, r.probe)
	}
}

func (r *simRollout) restartNext() {
	r.checkLeftovers()
	m := r.masters[r.turn%len(r.masters)]
	r.turn++
	r.count.rolled++
	restartKinds[r.rand.IntN(len(restartKinds))](m, r.image)
	r.image = maps.Clone(r.masters[r.turn%len(r.masters)].store.entries)
	m.stopped = r.now + r.between(10, 1500)
	if r.chance(0.7) {
		r.keepAway(r.proxies[r.rand.IntN(len(r.proxies))], m)
	}
}

// keepAway gives a proxy a stale address of the master. It may end before it has the new one,
// and its repair backlog with it.
func (r *simRollout) keepAway(p *simProxy, m *simMaster) {
	until := m.stopped + r.between(0, float64(4700+r.roundsMs(6)))
	p.links[m.index].blocked = until
	if r.chance(0.7) {
		r.AfterFunc(until-r.now, func() { r.once(r.idle, func() { r.replace(p) }) })
	}
}

func (r *simRollout) idle() bool {
	for _, b := range r.holders {
		if b.pending > 0 {
			return false
		}
	}
	return true
}

func (r *simRollout) replace(p *simProxy) {
	if !p.dead {
		p.die()
		r.revive(p.slot)
	}
}

// checkLeftovers checks that no master has a lock that was released some time ago.
func (r *simRollout) checkLeftovers() {
	for _, b := range r.holders {
		for _, m := range r.masters {
			token, _ := m.lockAt([]byte(b.key))
			if !r.end.dead[string(token)] || b.pending > 0 {
				continue
			}
			lives := m.lives
			r.at(5, func() { // the release may have been on its way
				if still, _ := m.lockAt([]byte(b.key)); string(still) == string(token) && m.lives == lives {
					r.fault("a master was stopped while m%d kept the released lock %q", m.index, token)
				}
			})
		}
	}
}

// TestSimulationOfOKToStop restarts masters as fast as the signal allows.
func TestSimulationOfOKToStop(t *testing.T) {
	for name, byMarks := range map[string]bool{"answers": false, "readiness": true} {
		t.Run(name, func(t *testing.T) {
			n := max(*simSchedules/200, 4)
			c := simulate(t, n, func(c *simConfig) { c.rollout(byMarks) })
			if *simSeed == 0 && !t.Failed() && (c.rolled < 2*n || c.deaths == 0) {
				t.Errorf("too little happened in %d schedules: %+v", n, c)
			}
		})
	}
}

func TestSimulationCatchesAnEarlyOKToStop(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"the masters are not compared":     func(c *simConfig) { c.rollout(false); c.skip.compare = true },
		"a missing member is not reported": func(c *simConfig) { c.rollout(false); c.skip.missing = true },
	})
}

// TestSimulationOfOKToStopAfterFaults checks that the signal comes after random faults.
func TestSimulationOfOKToStopAfterFaults(t *testing.T) {
	n := max(*simSchedules/100, 7)
	c := simulate(t, n, func(c *simConfig) {
		faults := c.length
		c.length += c.signalBound() + 2*time.Second
		c.rolling, c.calm, c.far, c.changes = nil, false, false, false
		c.scene = func(s *sim) {
			s.AfterFunc(faults, func() { s.early = true }) // no more faults
			s.operate(func() { s.count.rolled++ })
		}
	})
	if *simSeed == 0 && !t.Failed() && c.rolled == 0 {
		t.Errorf("the signal never came in %d schedules", n)
	}
}

// A comparison on slow masters takes a long lease. It then loses a connection, too briefly for the
// member to be reported as missing.
func TestSimulatedInterruptedComparisonGivesUpItsLease(t *testing.T) {
	play(t, 4, func(c *simConfig) {
		c.stage(func(s *sim) {
			s.slow.jitter = 400 * time.Millisecond
			for i := range 20 {
				s.try(100*i, 0, s.acquireOrRenew("a"))
			}
			interrupted, allowed := false, false
			s.at(1000, func() { s.operate(func() { allowed = true }) })
			s.once(func() bool {
				_, ttl, _ := s.masters[2].get(verifiedKey(simQuorum))
				return ttl > s.cfg.signalBound().Milliseconds()
			}, func() {
				s.slow.jitter, interrupted = 0, true
				s.proxies[0].links[2].fail()
			})
			s.AfterFunc(s.cfg.length, func() {
				if !interrupted || !allowed {
					s.fault("comparison interrupted: %v, stop allowed: %v; want both", interrupted, allowed)
				}
			})
		})
		c.proxies, c.length = 1, 15*time.Second
	})
}

// Each of three proxies has the scrub's lease on one master. Their requests must not keep those
// copies alive.
func TestSimulatedSplitLeaseEnds(t *testing.T) {
	play(t, 2, func(c *simConfig) {
		c.stage(func(s *sim) {
			led := false
			for i, p := range s.proxies {
				l := newLease(p.database(), simQuorum, "work")
				s.masters[i].set(string(l.key), l.token, scrubLease)
				p.Start(func() {
					for p.Sleep(simContext, scrubPause) == nil {
						led = l.leads() || led
					}
				})
			}
			s.AfterFunc(s.cfg.length, func() {
				if !led {
					s.fault("no proxy has got the lease")
				}
			})
		})
		c.proxies, c.unique, c.length = 3, true, 10*time.Second
	})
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
