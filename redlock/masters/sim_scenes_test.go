package masters

import (
	"strconv"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/keyspace"
)

// These scenes stage faults that random schedules reach only once in thousands.

// stage replaces the random faults and clients of a schedule with a scene.
func (c *simConfig) stage(scene func(*sim)) {
	*c = simConfig{masters: 3, proxies: 2, length: 2 * time.Second, calm: true, unique: c.unique, several: c.several, format: c.format, scene: scene}
}

// acquireAfterRelease has an acquire reach one master long after the lock's release.
func acquireAfterRelease(s *sim) {
	s.masters[2].links[0].blocked = s.timeout() + s.between(150, 350)
	s.ask(100*time.Millisecond, 0, lockSwap("k", "a"), func(*redlock.Outcome) {})
	s.ask(105*time.Millisecond, 1, unlockSwap("k", "a"), func(*redlock.Outcome) {})
	s.lasts(s.roundsMs(5))
	s.at(2700+s.roundsMs(5), func() {
		if len(s.masters[2].names()) > 0 {
			s.fault("a copy of a released lock is left")
		}
	})
}

// extendsOutOfOrder has an extend reach one master after the next, longer one.
func extendsOutOfOrder(s *sim) {
	first, second := extendSwap("k", "a"), extendSwap("k", "a")
	first.Mine.TTL, second.Mine.TTL = 40_000, 80_000
	s.ask(50*time.Millisecond, 0, lockSwap("k", "a"), func(*redlock.Outcome) {})
	s.AfterFunc(100*time.Millisecond, func() { s.masters[2].links[0].blocked = s.now + s.between(10, 40) })
	s.ask(100*time.Millisecond, 0, first, func(*redlock.Outcome) {})
	s.ask(105*time.Millisecond, 1, second, func(*redlock.Outcome) {})
	s.AfterFunc(150*time.Millisecond, func() {
		if _, ttl, _ := s.masters[2].get("k"); ttl < 79_000 {
			s.fault("a master that acknowledged 80 s has %d ms left", ttl)
		}
	})
}

// acceptAfterDeadline delays an Accept until its client has received an error and moved on.
func acceptAfterDeadline(s *sim) {
	limit := s.cfg.times().RegisterOp()
	s.cfg.length = limit
	s.beforeAccept = func() {
		for _, l := range s.proxies[0].links {
			l.blocked = s.now + limit + s.between(150, 450)
		}
	}
	s.AfterFunc(100*time.Millisecond, func() { s.increment(0, map[any]bool{}) })
	s.AfterFunc(limit+millis(750), func() {
		m := s.masters[0] // repair may have stored an empty group
		if r := m.recordAt("count"); r != nil && (s.cfg.format == format3 && len(r.Value) > 0 || m.groupOf("count").Keys.Life() > 0) {
			s.fault("a write took effect after its deadline")
		}
	})
}

// sourceEmptiedDuringResync empties the last master that has a lock while another is resynchronized.
func sourceEmptiedDuringResync(s *sim) {
	s.ask(100*time.Millisecond, 0, lockSwap("k", "a"), func(*redlock.Outcome) {})
	s.AfterFunc(200*time.Millisecond, func() {
		s.masters[1].del("k") // as if it had missed the acquire
		s.masters[2].flush()
		s.masters[2].links[0].probe()
		s.AfterFunc(s.timeout()+s.between(-20, 20), s.masters[0].flush)
	})
	s.ask(millis(1900+s.roundsMs(2)), 0, lockSwap("k", "b"), func(out *redlock.Outcome) {
		if out.Applied {
			s.fault("a held lock was granted again")
		}
	})
}

// acceptorEmptied has the first proxy's Accept reach m2 at once, m1 after a delay, and m0 never.
// Then m2 is emptied, and the second proxy resynchronizes it and counts without m1.
func acceptorEmptied(minDelay, maxDelay float64) func(*sim) {
	return func(s *sim) {
		first, second := s.proxies[0].links, s.proxies[1].links
		s.beforeAccept = func() {
			first[0].blocked, first[1].blocked = time.Hour, s.now+s.between(minDelay, maxDelay)
			s.AfterFunc(2*time.Millisecond, func() {
				first[2].blocked = time.Hour
				s.masters[2].flush()
				second[2].probe()
			})
		}
		seen := make(map[any]bool)
		s.AfterFunc(100*time.Millisecond, func() { s.increment(0, seen) })
		s.at(450+s.roundsMs(1), func() {
			second[1].blocked = s.now + s.timeout()
			s.increment(1, seen)
		})
	}
}

// increment counts once through a proxy, and reports a value that was seen before.
func (s *sim) increment(proxy int, seen map[any]bool) {
	counted := func(n any) {
		if seen[n] {
			s.fault("the counter returned %d twice", n)
		}
		seen[n] = true
	}
	if s.proxies[proxy].unified() {
		newEpisode(s).on(proxy).script([]string{"INCR count"}, func(r []keyspace.Reply, ok bool) {
			if ok {
				counted(r[0].Int)
			}
		})
		return
	}
	register.New(s.proxies[proxy].quorum).Do(&register.Op{Group: []byte("count"), Run: countUp, Done: func(r register.Result, err error) {
		if err == nil {
			counted(r.Reply)
		}
	}})
}

func countUp(value []byte, _ time.Duration) register.Result {
	n, _ := strconv.Atoi(string(value))
	return register.Result{Write: true, Value: strconv.AppendInt(nil, int64(n+1), 10), Life: redlock.Forever, TTL: redlock.Forever, Reply: n + 1}
}
