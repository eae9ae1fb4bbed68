package masters

import (
	"slices"
	"testing"
	"time"
)

// This file has the scenes of clocks that NTP corrects quickly.

// slewTick is how often a slewing clock is adjusted, and slewStep is by how much at chrony's default rate.
const (
	slewTick = 6 * time.Millisecond
	slewStep = slewTick / 12
)

// slew calls adjust once per tick, between two times.
func (s *sim) slew(from, to int, adjust func()) {
	for at := millis(from); at < millis(to); at += slewTick {
		s.AfterFunc(at, adjust)
	}
}

// slewBack makes a master's clock run slow between two times.
func (s *sim) slewBack(master, from, to int) {
	s.slew(from, to, func() { s.masters[master].offset -= slewStep })
}

// countProxies stands for the count of a channel's receivers. A proxy stays subscribed until it dies.
func (p *simProxy) countProxies(done func(int64, error)) {
	var n int64
	for _, other := range p.s.proxies {
		if other != nil && !other.dead {
			n++
		}
	}
	p.AfterFunc(2*time.Millisecond, func() { done(n, nil) })
}

// sharedSlew makes the clocks of the only proxy and of m0 run fast, as on one host. A rival asks for a
// lock shortly before its expiry, and again after it.
func sharedSlew(take contender) func(*simConfig) {
	const acquired, ttl = 1000, 6000
	return func(c *simConfig) {
		c.stage(func(s *sim) {
			s.slew(200, 9000, func() {
				s.masters[0].offset += slewStep
				s.proxies[0].behind -= slewStep
			})
			grants := 0
			s.at(acquired, func() { take(s, millis(ttl), func() { grants++ }) })
			s.at(acquired+ttl-200, func() { take(s, millis(ttl), func() { s.fault("a held lock was granted again") }) })
			s.at(acquired+ttl+1000, func() { take(s, millis(ttl), func() { grants++ }) })
			s.at(acquired+ttl+2000, func() {
				if grants != 2 {
					s.fault("a free lock was granted %d times, want 2", grants)
				}
			})
		})
		c.proxies, c.length, c.settles = 1, 10*time.Second, quickSettle
	}
}

func TestSimulatedSlewOfAProxyAndAMaster(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"a hash lock": func(c *simConfig) { sharedSlew(takeHash)(c); c.skip.recovery.Slew = true },
	})
	t.Run("a string lock", func(t *testing.T) { play(t, 3, sharedSlew(takeString)) })
	t.Run("a hash lock beside a proxy on another host", func(t *testing.T) {
		play(t, 3, func(c *simConfig) { sharedSlew(takeHash)(c); c.proxies = 2 })
	})
}

// backwardSlews has masters slew backward, which ends no lock early. A held lock must stay held, locks
// must work throughout, and no two masters may be blamed at once.
func backwardSlews(masters int, slews func(*sim)) func(*simConfig) {
	return func(c *simConfig) {
		c.stage(func(s *sim) {
			s.holdLong(100, "holder")
			slews(s)
			for at := 200; at < 7000; at += 200 {
				s.succeeds(at, 0, "the acquire of a free lock", lockSwap(millis(at).String(), "a"))
			}
			s.rival(7000, 0)
			s.poll(time.Millisecond, func() bool { return s.proxies[0].blamedClocks() > 1 }, func() {
				s.fault("several masters have lost their votes for their clocks")
			})
		})
		c.masters, c.proxies, c.length, c.settles = masters, 1, 8*time.Second, quickSettle
	}
}

// blamedClocks returns how many masters do not vote because their clocks seem to have gained.
func (p *simProxy) blamedClocks() (n int) {
	for _, l := range p.links {
		if l.u.check.stepped != "" {
			n++
		}
	}
	return n
}

func TestSimulatedBackwardSlewsCostNoVoteBesideOtherProxies(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"two of three": func(c *simConfig) {
			backwardSlews(3, func(s *sim) {
				s.slewBack(0, 500, 4000)
				s.slewBack(1, 500, 4000)
				blames := func(p *simProxy) bool { return p.blamedClocks() > 0 }
				s.poll(time.Millisecond, func() bool { return slices.ContainsFunc(s.proxies, blames) }, func() {
					s.fault("the healthy master has lost its vote")
				})
			})(c)
			c.proxies, c.skip.recovery.LoneSlew = 3, true
		},
	})
}

func TestSimulatedBackwardSlewsKeepTheQuorum(t *testing.T) {
	for name, scene := range map[string]func(*simConfig){
		"overlapping": backwardSlews(3, func(s *sim) {
			for m := range 3 {
				s.slewBack(m, 500+1500*m, 3500+1500*m)
			}
		}),
		"three of five": backwardSlews(5, func(s *sim) {
			for m := range 3 {
				s.slewBack(m, 500, 4000)
			}
		}),
		"three of five, while a fourth is down": backwardSlews(5, func(s *sim) {
			s.at(300, s.masters[4].goDown)
			for m := range 3 {
				s.slewBack(m, 500, 4000)
			}
			s.poll(time.Millisecond, func() bool { return s.proxies[0].blamedClocks() > 0 }, func() {
				s.fault("a master has lost its vote while another one is down")
			})
		}),
	} {
		t.Run(name, func(t *testing.T) { play(t, 3, scene) })
	}
}
