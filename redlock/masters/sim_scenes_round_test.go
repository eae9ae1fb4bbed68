package masters

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
)

// In these scenes messages are late, and no master loses data.

// renewalFails has the holder's acquire-or-renew reach only m0.
func renewalFails(s *sim) {
	s.try(50, 0, s.acquire("a"))
	s.at(100, func() {
		s.masters[2].miss()
		s.cut(0, 1, never)
		s.cut(0, 2, never)
		s.try(0, 0, s.acquireOrRenew("a"))
		s.rival(s.lateMs(), 1)
	})
}

// retryAdoptsCopy has a retry through another proxy count the only copy of a failing attempt.
func retryAdoptsCopy(s *sim) {
	s.at(100, func() {
		s.block(0, 1, s.lateMs()) // m1's refusal rules out a quorum
		s.cut(0, 2, never)
		s.block(1, 2, never)
		s.proxies[0].quorum.Abandon(s.sendUnread(s.acquireOrRenew("a")))
		s.try(10, 1, s.acquireOrRenew("a"), func() { s.wantQuorum(s.lateMs(), "a") })
	})
}

// releaseMeetsNextHolder has a release reach m1 after the next holder has taken m0 and m1.
func releaseMeetsNextHolder(release redlock.Swap, delay int, nextToken string) func(*sim) {
	return func(s *sim) {
		s.try(50, 0, s.acquire("a"))
		s.at(100, func() {
			s.masters[1].miss()
			s.block(0, 1, delay)
			s.block(1, 2, never)
			s.try(0, 0, s.onLock(release))
			s.try(delay-10, 1, s.acquire(nextToken), func() { s.rival(20, 0); s.rival(200, 0) })
		})
	}
}

func slowRelease(s *sim) { releaseMeetsNextHolder(unlockSwap("", "a"), 30, "a")(s) }
func releaseAfterDeadline(s *sim) {
	releaseMeetsNextHolder(unlockSwap("", "a"), 100+s.roundsMs(2), "a")(s)
}

func slowDel(s *sim) {
	del := redlock.Leaf{Effect: redlock.Delete}
	releaseMeetsNextHolder(redlock.Swap{Other: del, Wrong: del}, 30, "b")(s)
}

// acquireBehindStaleDenial has an acquire of a free lock wait for one that saw it held.
func acquireBehindStaleDenial(s *sim) {
	s.try(50, 1, s.acquire("a"))
	s.at(100, func() {
		for _, l := range s.proxies[0].links {
			l.back = s.now + millis(10)
		}
		s.try(0, 0, s.acquire("b"))
		s.try(2, 1, s.release("a"))
		s.ask(millis(6), 0, s.acquire("c"), func(out *redlock.Outcome) {
			if out.Err == nil && !out.Applied {
				s.fault("a free lock was reported as held")
			}
		})
	})
}

// minorityAcquire has an acquire succeed on m2 only.
func minorityAcquire(s *sim) {
	s.try(50, 0, s.acquire("a"))
	s.at(90, s.masters[2].miss)
	s.rival(100, 1)
	s.at(120, func() {
		if s.masters[2].holds("rival") {
			s.fault("a failed acquire left a copy")
		}
	})
}

// acquireWhileDisconnected has m2 miss an acquire.
func acquireWhileDisconnected(s *sim) {
	s.at(50, s.proxies[0].links[2].fail)
	s.try(50, 0, s.acquire("a"))
	s.at(750+s.roundsMs(3), func() {
		if !s.masters[2].holds("a") {
			s.fault("a master still lacks the lock that it missed")
		}
	})
}

// repairDuringAcquire has repair read the masters when an acquire has reached only m0.
func repairDuringAcquire(s *sim) {
	p := s.proxies[1]
	p.quorum.Heal(simKey)
	s.AfterFunc(p.reconciler.roundsEnd()-millis(4), func() {
		s.block(0, 1, 8)
		s.block(0, 2, never)
		s.try(0, 0, s.acquire("a"), func() { s.rival(10, 1) })
	})
}

// slowGrant delays the votes for a short lock. It must last for its TTL from the reply.
func slowGrant(s *sim) {
	for _, l := range s.proxies[0].links {
		l.back = s.now + s.between(10, 40)
	}
	short := lockSwap("", "a")
	short.Absent.TTL = 200
	s.try(0, 0, s.onLock(short), func() { s.rival(195, 1) })
}

// releaseBesideOlderGrant has a release hear m0 first, which holds another grant of its token.
func releaseBesideOlderGrant(s *sim) {
	s.masters[0].plant("a")
	s.masters[0].setTag(string(simKey), codec.Tag{ID: 1 << 20})
	s.try(0, 0, s.acquire("a"))
	s.at(10, func() {
		s.block(1, 1, 5)
		s.block(1, 2, 5)
		s.ask(0, 1, s.release("a"), func(out *redlock.Outcome) {
			if !out.Applied || s.copiesOf(simKey, "a") > 1 {
				s.fault("the holder's release left its lock: %+v", out)
			}
		})
	})
}
