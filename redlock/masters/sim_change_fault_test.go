package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/membership"
)

// The scenes in this file and its neighbors add one fault to a membership change.

// changeScene has n members, a spare master and a long lock. The scene begins once the lock is held.
func changeScene(n int, scene func(*sim)) func(*simConfig) {
	return func(c *simConfig) {
		c.stage(func(s *sim) {
			s.succeeds(100, 0, "the first acquire", s.acquireForLong("a"))
			s.at(200, func() { scene(s) })
		})
		c.masters, c.changes, c.length = n, true, 10*time.Second
	}
}

// command runs a change, which may fail.
func (s *sim) command(proxy int, c SetChange) {
	p := s.proxies[proxy]
	p.Start(func() {
		lines, err := p.reconciler.change(simContext, c)
		s.note("p%d ends the change: %q, %v", p.slot, lines, err)
	})
}

// wantService checks that every living proxy has so many members, grants a new lock and keeps the old one.
func (s *sim) wantService(ms, members int) {
	s.lasts(ms + 3000)
	s.at(ms, func() {
		for i, p := range s.proxies {
			if p.dead {
				continue
			}
			if names := p.quorum.Voters().Names; members > 0 && len(names) != members {
				s.fault("p%d has the members %v, want %d", i, names, members)
			}
			if !p.quorum.Ready() {
				s.fault("p%d has no quorum", i)
			}
			s.succeeds(0, i, "a new lock", lockSwap(fmt.Sprint("new", i, ms), "b"))
			s.ask(0, i, s.acquire("rival"), func(out *redlock.Outcome) {
				if out.Applied || out.Err != nil {
					s.fault("a rival was not refused: %+v", out)
				}
			})
		}
	})
}

// stored returns the master's membership record, or an empty one.
func (m *simMaster) stored() *membership.Record {
	config := membership.Config{Name: simQuorum, Parsed: &m.s.parsed}
	if r, err := config.Parse(m.record()); err == nil {
		return r
	}
	return new(membership.Record)
}

// forEachLoss plays a scene in which each of n masters dies, or restarts empty.
func forEachLoss(t *testing.T, n int, scene func(victim int, fault func(*simMaster)) func(*simConfig)) {
	faults := map[string]func(*simMaster){"dies": (*simMaster).vanish, "is emptied": func(m *simMaster) { m.lose(m.restartEmpty) }}
	for victim := range n {
		for name, fault := range faults {
			t.Run(fmt.Sprintf("m%d %s", victim, name), func(t *testing.T) { play(t, 1, scene(victim, fault)) })
		}
	}
}

// withoutRule disables rules in a scene.
func withoutRule(off rules.Change, scene func(*simConfig)) func(*simConfig) {
	return func(c *simConfig) { scene(c); c.skip.change = off }
}

func lossDuringAdd(victim int, fault func(*simMaster)) func(*simConfig) {
	return changeScene(3, func(s *sim) {
		s.command(0, SetChange{Add: "m3"})
		s.at(400, func() { fault(s.masters[victim]) })
		s.wantService(5000, 4)
	})
}

func TestSimulatedLossDuringAdd(t *testing.T) {
	forEachLoss(t, 4, lossDuringAdd)
	catches(t, map[string]func(*simConfig){"half": withoutRule(rules.Change{Half: true}, lossDuringAdd(0, (*simMaster).vanish))})
}
