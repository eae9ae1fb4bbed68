package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock/register"
)

// distance is the least one-way delay of a link. Each proxy is farther away than the one
// before it, and each master a little farther than the last.
func (l *simLink) distance() time.Duration {
	return l.detour + l.s.one.distanceOf(l) + l.s.cfg.distance*time.Duration(l.proxy.slot*(8+l.index%3))/20
}

// RoundTrip is the real measurement. A released proxy has none.
func (l *simLink) RoundTrip() (time.Duration, bool) {
	if l.proxy.legacy() {
		return 0, true
	}
	return l.u.RoundTrip()
}

// distant puts the last proxy beyond the fixed slack, with many calls in flight.
func distant(c *simConfig) { c.proxies, c.distance = 3, shortTimeout*c.stretch()/3 }

func TestSimulationOfDistantProxies(t *testing.T) {
	n := *simSchedules / 20
	t.Run("calm", func(t *testing.T) {
		simulate(t, n, func(c *simConfig) { distant(c); c.calm, c.clients, c.tokens = true, 3, uniqueTokens })
	})
	t.Run("registers", func(t *testing.T) {
		c := simulate(t, n, func(c *simConfig) { withRegisters(c); distant(c) })
		if *simSeed == 0 && !t.Failed() && c.grants < n {
			t.Errorf("only %d grants in %d schedules", c.grants, n)
		}
	})
}

// repairFromAfar has the farthest proxy repair a counter on the farthest master.
func repairFromAfar(s *sim) {
	group, m := []byte("count"), s.masters[2]
	s.at(500, func() {
		s.proxies[0].register.Do(&register.Op{Group: group, Run: countUp, Done: func(register.Result, error) {}})
	})
	s.at(800, func() { m.miss(); s.proxies[2].register.Heal(group) })
	s.at(1900, func() {
		if r := m.recordAt("count"); r == nil || len(r.Value) == 0 {
			s.fault("the counter was not repaired")
		}
	})
}

func TestSimulatedRepairNeedsOnlyOneRoundTripPerTimeout(t *testing.T) {
	for name, tt := range map[string]struct{ distance, detour int }{
		"all masters": {20, 0},
		"one master":  {7, 16},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 4, func(c *simConfig) {
				c.stage(func(s *sim) { s.proxies[2].links[2].detour = millis(tt.detour); repairFromAfar(s) })
				c.proxies, c.distance, c.timeouts, c.skip.scrub = 3, millis(tt.distance), simTimeouts{shortTimeout}, true
			})
		})
	}
}
