package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

// idleSim has three masters and three proxies without clients, which started at different times.
func idleSim(t *testing.T, db int) *sim {
	s := newSim(1)
	s.cfg = simConfig{masters: 3, proxies: 1, length: time.Hour, calm: true, format: format4}
	t.Cleanup(s.tasks.stop)
	s.start()
	for slot := 1; slot < 3; slot++ {
		s.runFor(1300 * time.Millisecond)
		s.proxies = append(s.proxies, newSimProxy(s, slot))
		s.proxies[slot].Open()
	}
	for _, p := range s.proxies {
		p.reconciler.db, p.reconciler.leaseTTL = db, scrubLease
	}
	s.runFor(15 * time.Second)
	return s
}

// keyHistory is what happened to a key on the first master.
type keyHistory struct {
	values, renewals int           // how often its value changed, and its TTL grew
	oldest           time.Duration // the greatest age of a value
	absent           bool          // at some time
}

func (s *sim) follow(key string, length time.Duration) (h keyHistory) {
	value, lastTTL, _ := s.masters[0].get(key)
	last, since := string(value), s.now
	for end := s.now + length; s.now < end; s.runFor(10 * time.Millisecond) {
		value, ttl, exists := s.masters[0].get(key)
		if string(value) != last {
			h.values, since = h.values+1, s.now
		}
		if ttl > lastTTL {
			h.renewals++
		}
		last, lastTTL = string(value), ttl
		h.oldest, h.absent = max(h.oldest, s.now-since), h.absent || !exists
	}
	return h
}

func TestSimulatedIdleProxiesShareTheClocksWrite(t *testing.T) {
	for survivor := range 3 {
		s, key := idleSim(t, 1), codec.OffsetsKey(simQuorum)
		if h := s.follow(key, time.Minute); h.values < 11 || h.values > 13 {
			t.Errorf("got %d writes in a minute, want about 12", h.values)
		}
		for slot, p := range s.proxies {
			if slot != survivor {
				s.at(6000, p.die)
			}
		}
		if h := s.follow(key, 30*time.Second); h.oldest > offsetsPeriod+offsetsSettle {
			t.Errorf("p%d survives: the offsets got %v old, want a period and a tick at most", survivor, h.oldest)
		}
	}
}

func TestSimulatedIdleDatabaseKeepsItsLeaseAndWatermark(t *testing.T) {
	s, lease := idleSim(t, 1), membership.OwnKey(simQuorum, "scrub")
	for _, key := range []string{lease, codec.HorizonKey(simQuorum)} {
		if h := s.follow(key, time.Minute); h.absent || h.values > 0 || h.renewals > 15 {
			t.Errorf("%s: got %+v, want it kept by 15 renewals", key, h)
		}
	}
	s.proxies[0].die()
	s.runFor(10 * time.Second)
	if h := s.follow(lease, 10*time.Second); h.absent {
		t.Error("no proxy took over the lease")
	}
}

func TestSimulatedIdleScrubIsSlowUntilItFindsSomething(t *testing.T) {
	const keys, window = 400, 5 * time.Second
	s := idleSim(t, 0)
	m := s.masters[1]
	for _, each := range s.masters {
		for i := range keys {
			each.set(fmt.Sprint("k", i), []byte("a"), never)
		}
	}
	readIn := func(d time.Duration) int {
		before := m.scanned
		s.runFor(d)
		return m.scanned - before
	}
	slow := int(window / (8 * time.Millisecond))
	if n := readIn(window); n == 0 || n > slow {
		t.Errorf("clean: read %d keys, want 1 to %d", n, slow)
	}
	m.del("k7")
	s.await(20*time.Second, func() string {
		if _, _, held := m.get("k7"); !held {
			return "the lost copy is not repaired"
		}
		return ""
	})
	if n := readIn(window); n <= slow {
		t.Errorf("after a finding: read %d keys, want over %d", n, slow)
	}
	s.runFor(2 * window)
	if n := readIn(window); n == 0 || n > slow {
		t.Errorf("clean again: read %d keys, want 1 to %d", n, slow)
	}
	report(t, 1, s)
}
