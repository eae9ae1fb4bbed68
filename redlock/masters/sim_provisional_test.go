package masters

import (
	"testing"

	"redlock-proxy/redlock"
)

// readAfterFailedRelease has repair copy a lock to m0. A release then reaches only m2 and fails,
// and its client reads the lock from m0 and m1 before repair sees that m2 has lost it.
func readAfterFailedRelease(s *sim) {
	s.try(0, 0, s.acquire("a"))
	s.try(5, 2, readSwap([]byte("a"))) // so that the later read needs no pin
	s.at(10, func() { s.masters[0].miss(); s.proxies[1].quorum.Heal(simKey) })
	s.lasts(s.roundsMs(5))
	s.at(16+s.roundsMs(2), func() {
		s.block(1, 2, s.lateMs())
		for master := range 2 {
			s.block(0, master, never)
			s.proxies[0].links[master].fail()
		}
		s.ask(0, 0, s.release("a"), func(*redlock.Outcome) {
			s.ask(0, 2, readSwap([]byte("a")), func(out *redlock.Outcome) {
				if out.Err == nil && out.Case == redlock.CaseMine {
					s.wantQuorum(s.roundsMs(3), "a")
				}
			})
		})
	})
}

func TestRepairKeepsACopyThatAClientHasRead(t *testing.T) {
	for _, unique := range []bool{false, true} {
		play(t, 2, func(c *simConfig) {
			c.stage(readAfterFailedRelease)
			c.unique, c.legacy, c.proxies = unique, false, 3
		})
	}
	catches(t, map[string]func(*simConfig){"read confirms nothing": func(c *simConfig) {
		c.stage(readAfterFailedRelease)
		c.unique, c.legacy, c.proxies, c.off.Confirmed = false, false, 3, true
	}})
}
