package masters

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/timing"
)

// pauseBusyProxies repeatedly pauses a proxy while it waits for a master. In half of the pauses the
// masters stall a little longer, so that the rounds are overdue when the proxy resumes.
func (s *sim) pauseBusyProxies() {
	if s.now > s.cfg.length {
		return
	}
	p := s.proxies[s.rand.IntN(len(s.proxies))]
	isBusy := func() bool {
		return slices.ContainsFunc(p.links, func(l *simLink) bool { return len(l.waiting) > 0 })
	}
	s.poll(100*time.Microsecond, isBusy, func() {
		length := timing.ShortestPause + s.between(0, 2500)
		p.pause(length)
		if s.chance(0.5) {
			s.stallMasters(length+s.between(0, 20), s.quorumOrAll()...)
		}
		s.AfterFunc(length+s.between(100, 1000), s.pauseBusyProxies)
	})
}

// TestSimulationOfPauses shows that the clients of random schedules meet the rules for pauses, in
// redlock/pause.go and redlock/register/pause.go. The other tests pause a proxy too rarely to require that.
func TestSimulationOfPauses(t *testing.T) {
	n := max(*simSchedules/20, 10)
	c := simulate(t, n, func(c *simConfig) {
		c.calm, c.rolling, c.registers = true, nil, true
		c.scene = func(s *sim) { s.AfterFunc(s.between(100, 500), s.pauseBusyProxies) }
	})
	t.Logf("%d results in Redlock and %d in the register met a pause", c.pausedOps, c.pausedTasks)
	if *simSeed == 0 && !t.Failed() && (c.pausedOps == 0 || c.pausedTasks == 0) {
		t.Errorf("too little happened in %d schedules: %+v", n, c)
	}
}
