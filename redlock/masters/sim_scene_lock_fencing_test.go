package masters

import "testing"

// This file has the scenes of fencing tokens that Redlock and the register issue together.

// fencedHolder asks for the fencing token of the scene's lock, which it holds.
type fencedHolder struct {
	*sim
	token   int64
	pending int
}

func newFencedHolder(s *sim) *fencedHolder {
	h := &fencedHolder{sim: s}
	s.holdLong(100, "holder")
	s.AfterFunc(s.cfg.length-s.now-millis(1), func() {
		if h.pending > 0 {
			s.fault("%d requests for the fencing token got no reply", h.pending)
		}
	})
	return h
}

// asks requests the token through a proxy. It must get one, and the same as before.
func (h *fencedHolder) asks(ms, proxy int) {
	h.pending++
	h.at(ms, func() {
		h.proxies[proxy].fence(simKey, []byte("holder"), func(token int64, err error) {
			h.pending--
			switch {
			case token == 0:
				h.fault("the holder got no fencing token: %v", err)
			case h.token != 0 && token != h.token:
				h.fault("the holder's fencing token changed from %d to %d", h.token, token)
			}
			h.token = token
		})
	})
}

// tokenMissesAMaster has the first request miss m2. m0 then fails, so that only one master shows its token.
func tokenMissesAMaster(s *sim) *fencedHolder {
	h := newFencedHolder(s)
	s.at(200, func() { s.cut(0, 2, 300) })
	h.asks(210, 0)
	s.at(1000, s.masters[0].goDown)
	return h
}

func TestSimulatedGrantKeepsItsFencingToken(t *testing.T) {
	without := func(scene func(*sim)) func(*simConfig) {
		return func(c *simConfig) { c.stage(scene); c.off.FencedOnAll = true }
	}
	catches(t, map[string]func(*simConfig){
		"after a master has failed": without(func(s *sim) { tokenMissesAMaster(s).asks(1100, 1) }),
		"after a later adoption": without(func(s *sim) {
			tokenMissesAMaster(s).asks(1500, 1)
			s.at(1100, func() { s.proxies[1].keys.Do(scriptTask("STRLEN " + string(simKey))) })
		}),
	})
}

// bareQuorum leaves the scene's lock on m0 and m1, as a contended acquire does, and then runs a fault.
func bareQuorum(fault func(*sim)) func(*simConfig) {
	return func(c *simConfig) {
		c.stage(func(s *sim) {
			h := newFencedHolder(s)
			s.at(200, func() { s.masters[2].miss(); fault(s) })
			h.asks(201, 0)
			h.asks(5000, 1)
		})
		c.length, c.skip.scrub = millis(6000), true
	}
}

// The fencing token needs both masters that have the lock, and one of them stalls for longer than a round.
func TestSimulatedFencingOutlastsAStallOfADecidingMaster(t *testing.T) {
	for name, fault := range map[string]func(*sim){
		"none":       func(*sim) {},
		"a stall":    func(s *sim) { s.block(0, 1, 1500) },
		"a long one": func(s *sim) { s.block(0, 1, 2500) },
		"a cut":      func(s *sim) { s.cut(0, 1, 1500) },
	} {
		t.Run(name, func(t *testing.T) { play(t, 3, bareQuorum(fault)) })
	}
}

// A request overtakes the acquire at m1, while m2 is down.
func TestSimulatedFencingWaitsForALateCopy(t *testing.T) {
	play(t, 3, func(c *simConfig) {
		c.stage(func(s *sim) {
			h := &fencedHolder{sim: s}
			s.at(100, func() { s.masters[2].goDown(); s.masters[0].plant("holder") })
			h.asks(200, 0)
			s.at(220, func() { s.masters[1].plant("holder") })
			h.asks(1000, 1)
		})
	})
}

// Without the deciding master, the reply is an error. nil would tell the holder that it has lost the lock.
func TestSimulatedFencingWithoutTheDecidingMaster(t *testing.T) {
	play(t, 3, func(c *simConfig) {
		c.stage(func(s *sim) {
			var failure error
			s.holdLong(100, "holder")
			s.at(200, func() {
				s.masters[2].miss()
				s.masters[1].goDown()
				s.proxies[1].fence(simKey, []byte("holder"), func(_ int64, err error) { failure = err })
			})
			s.at(5000, func() {
				if failure == nil {
					s.fault("the request for an undecided lock's fencing token has not failed")
				}
			})
		})
		c.length, c.skip.scrub = millis(6000), true
	})
}

// Under record format 3 the register adopts nothing, so a quorum's token has to do.
func TestSimulatedFencingUnderFormat3(t *testing.T) {
	play(t, 3, func(c *simConfig) {
		c.stage(func(s *sim) {
			h := newFencedHolder(s)
			s.at(200, s.masters[2].goDown)
			h.asks(300, 0)
			h.asks(400, 0)
		})
		c.format = upgrading
	})
}

// A rival's attempt occupies m2 for a moment. The token waits for the grant's completion, because a
// contended lock would otherwise stay in the register for as long as it is used.
func TestSimulatedFencingKeepsAContendedLockInRedlock(t *testing.T) {
	play(t, 3, func(c *simConfig) {
		c.stage(func(s *sim) {
			h, acquire := &fencedHolder{sim: s}, s.acquireForLong("holder")
			acquire.Fenced = true
			s.at(100, func() { s.masters[2].plant("rival") })
			s.try(101, 0, acquire, func() { h.asks(0, 0) })
			s.at(160, s.masters[2].miss)
			s.at(1000, func() {
				if h.token == 0 || s.masters[0].recordAt(string(simKey)) != nil {
					s.fault("the lock got the token %d, and not from Redlock", h.token)
				}
			})
		})
	})
}
