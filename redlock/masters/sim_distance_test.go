package masters

import (
	"testing"
	"time"
)

// distance is the least one-way delay of a link. Each proxy is farther away than the one
// before it, and each master a little farther than the last.
func (l *simLink) distance() time.Duration {
	return l.s.cfg.distance * time.Duration(l.proxy.slot*(8+l.index%3)) / 20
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
