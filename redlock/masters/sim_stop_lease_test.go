package masters

import (
	"testing"
	"time"
)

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
