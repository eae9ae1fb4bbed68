package masters

import (
	"fmt"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// In these scenes masters lose data.

// lockSurvives has m0 and m1 hold a lock when a fault occurs. Rivals must not get it.
func lockSurvives(fault func(*sim)) func(*sim) {
	return func(s *sim) {
		s.try(50, 0, s.acquire("a"))
		s.at(100, func() { s.masters[2].miss(); fault(s) })
		for _, ms := range []int{101, 650 + s.roundsMs(1), 700 + s.roundsMs(2), 3450 + s.roundsMs(1)} {
			s.rival(ms, 0)
		}
	}
}

// counterSurvives is lockSurvives for a register.
func counterSurvives(fault func(*sim)) func(*sim) {
	return func(s *sim) {
		seen := make(map[any]bool)
		s.at(50, func() { s.increment(0, seen) })
		s.at(100, func() { s.masters[2].miss(); fault(s) })
		for _, ms := range []int{101, 3450 + s.roundsMs(1)} {
			s.at(ms, func() { s.increment(1, seen) })
		}
	}
}

func oneFlush(s *sim)        { s.masters[1].flush() }
func twoFlushes(s *sim)      { s.masters[0].flush(); oneFlush(s) }
func oneEviction(s *sim)     { s.masters[1].evict() }
func silentPromotion(s *sim) { s.masters[1].miss(); s.masters[1].newReplication() }

func stepPastExpiry(s *sim) {
	s.masters[1].offset += time.Minute
	s.masters[1].step += time.Minute
}

// flushBesideEitherHolder leaves the only copy on m0 or on m2.
func flushBesideEitherHolder(s *sim) {
	if s.chance(0.5) {
		s.masters[0].miss()
		s.masters[2].set(string(simKey), []byte("a"), lastTTL)
	}
	oneFlush(s)
}

func flushBesideOrphan(s *sim) {
	s.masters[2].set(string(simKey), []byte("orphan"), int64(500+s.roundsMs(1)))
	oneFlush(s)
}

func flushDuringResync(s *sim) {
	m := s.masters[1]
	m.flush()
	s.once(func() bool { return m.holds("a") }, m.flush)
}

func lossyRestartAndOutage(s *sim) {
	m := s.masters[1]
	s.masters[0].vanish()
	m.miss()
	m.durable = false
	m.restart()
}

// restartWithoutExtend restarts m1 with an earlier expiry of the lock.
func restartWithoutExtend(s *sim) {
	m := s.masters[1]
	m.set(string(simKey), []byte("a"), int64(500+s.roundsMs(1)))
	m.durable = false
	m.restart()
}

// voterEmptied has an acquire reach m2 at once, m1 after a delay, and m0 never. Meanwhile m2
// is emptied, and the second proxy resynchronizes it.
func voterEmptied(s *sim) {
	s.at(100, func() {
		s.block(0, 0, never)
		s.block(0, 1, 10)
		s.try(0, 0, s.acquire("a"), func() { s.rival(300, 1); s.rival(s.roundsMs(2), 1) })
	})
	s.at(101, func() {
		s.block(0, 2, never)
		s.masters[2].flush()
		s.proxies[1].links[2].probe()
	})
}

// acquireDuringAdmission sends an acquire that needs m1 just before the proxy learns of m1's
// readmission, so its batch does not raise the watermark there.
func acquireDuringAdmission(s *sim) {
	m := s.masters[1]
	s.at(100, func() {
		m.flush()
		m.links[0].probe()
		s.once(func() bool { return m.record() != nil }, func() {
			s.masters[2].set(string(simKey), []byte("orphan"), 400)
			s.try(0, 0, s.acquire("a"), func() { s.wantCovered(m) })
		})
	})
}

// wantCovered checks that a master's watermark outlives its locks.
func (s *sim) wantCovered(m *simMaster) {
	for _, name := range m.names() {
		if _, ttl := m.lockAt([]byte(name)); ttl > m.horizonTTL()+10 {
			s.fault("%s has %d ms left on m%d, its watermark %d", name, ttl, m.index, m.horizonTTL())
		}
	}
}

// pollAcrossResync continues a poll after m1 has lost its promises and was readmitted.
func pollAcrossResync(s *sim) {
	s.at(100, func() {
		poll := s.proxies[0].quorum.NewPoll()
		s.masters[1].flush()
		s.at(700+s.roundsMs(2), func() {
			votes := 0
			poll.Ask([]byte("count"), &acceptor.Step{Kind: acceptor.Read}, s.now+s.timeout(), func(_ int, a redlock.Answer) {
				if a.Votes {
					votes++
				}
				if votes == len(s.masters) {
					s.fault("a master voted in a poll that began before its resync")
				}
			})
		})
	})
}

// acquireOnOldServer moves m1's address for the second proxy only. Once the resync has read
// its sources, the first proxy acquires on m0 and the old server.
func acquireOnOldServer(s *sim) {
	m := s.masters[1]
	s.lasts(1000 + s.roundsMs(3))
	s.try(10, 1, lockSwap("earlier", "a"))
	s.at(20, func() {
		for _, l := range s.proxies[0].links {
			l.lastAt, l.u.horizonAt = s.cfg.length, s.cfg.length // no probe tells it of the move
		}
		m.moveAddress(func(l *simLink) bool { return l.proxy.slot == 0 })
		s.once(func() bool { return len(m.names()) > 0 }, func() {
			s.block(0, 2, never)
			s.try(0, 0, s.acquire("a"), func() { s.rival(30, 1); s.rival(s.roundsMs(1)/2, 1) })
		})
	})
}

// acquiresDuringMeasurement takes locks before, while and after the watermark is lowered.
func acquiresDuringMeasurement(s *sim) {
	s.at(150, s.proxies[1].measureHorizon)
	s.lasts(s.roundsMs(3))
	for ms := 100; ms < 1400+s.roundsMs(4); ms += 100 {
		s.try(ms, 0, lockSwap(fmt.Sprint("k", ms), "a"), func() { s.wantCovered(s.masters[0]) })
	}
}
