package register

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// heldLock is a client that polls a lock, and holds it for some round trips. It pauses after every reply.
func (h *hotKey) heldLock(proxy int, hold, pause time.Duration) {
	again := func() {
		h.AfterFunc(time.Duration(h.rand.Int64N(int64(2*pause*h.roundTrip()))), func() { h.heldLock(proxy, hold, pause) })
	}
	h.do(proxy, "held", func(present string) bool { return present == "" }, func(granted bool) {
		if !granted {
			again()
			return
		}
		h.AfterFunc(hold*h.roundTrip(), func() { h.do(proxy, "", anyValue, func(bool) { h.cycles[proxy]++; again() }) })
	})
}

// newPolledKey returns three proxies whose masters are some milliseconds away.
func newPolledKey(t *testing.T, off rules.Off, masterDown bool) *hotKey {
	h := &hotKey{sim: newRivals(off), t: t, cycles: make([]int, 3)}
	if h.way = 5 * time.Millisecond; masterDown {
		h.masters[0].cutOff = always
	}
	return h
}

// slowestRenewal returns the round trips of the slowest of twenty renewals among twelve pollers.
func slowestRenewal(h *hotKey) (trips float64) {
	for i := range 21 {
		began, done := h.now, false
		h.do(0, strconv.Itoa(i), anyValue, func(bool) { done = true })
		h.runUntil(func() bool { return done })
		trips = max(trips, float64(h.now-began)/float64(h.roundTrip()))
		for client := 0; client < 12 && i == 0; client++ {
			h.heldLock(client%3, 0, 1)
		}
		h.run(h.now + 33*h.roundTrip())
	}
	return trips
}

// A renewal waits for its proxy's current read. With a master down, that read waits for a missing
// answer, and one poller outbids the kept promise after each write.
func TestPollersDoNotDelayRenewals(t *testing.T) {
	for masterDown, limit := range map[bool]float64{false: 3.2, true: 4} {
		if got := slowestRenewal(newPolledKey(t, rules.Off{}, masterDown)); got > limit {
			t.Errorf("master down %v: a renewal took %.1f round trips, want at most %v", masterDown, got, limit)
		}
		if got := slowestRenewal(newPolledKey(t, rules.Off{Polled: true}, masterDown)); got < 2*limit {
			t.Errorf("master down %v: without the rule, renewals take only %.1f round trips", masterDown, got)
		}
	}
}

func TestProxiesShareAPolledLockFairly(t *testing.T) {
	for _, tt := range []struct {
		hold, pause time.Duration // in round trips
		masterDown  bool
	}{{3, 1, false}, {12, 1, false}, {12, 8, false}, {12, 1, true}} {
		h := newPolledKey(t, rules.Off{}, tt.masterDown)
		for client := range 12 {
			h.heldLock(client%3, tt.hold, tt.pause)
		}
		if h.runUntil(func() bool { return h.allCycles() >= 150 }); slices.Min(h.cycles) < 30 {
			t.Errorf("%+v: got the shares %v, want at least 30 of 150 each", tt, h.cycles)
		}
	}
}

func TestTurnsReadFirstOnlyWhileAGroupIsPolled(t *testing.T) {
	deny := func(s *sim) { s.steps(deniedOp(t)) }
	read := func(s *sim) {
		op := deniedOp(t)
		op.ReadOnly = true
		s.steps(op)
	}
	rivalWrites := func(s *sim) { s.run(s.now + 2*time.Millisecond); s.rounds(s.registers[1], appendOp(t, "key")) }
	pause := func(s *sim) { s.run(s.now + 50*s.roundTrip()) }
	for name, tt := range map[string]struct {
		before []func(*sim)
		want   string
	}{
		"two denials":        {[]func(*sim){deny, deny}, "p"},
		"three denials":      {[]func(*sim){deny, deny, deny}, "r"},
		"three reads":        {[]func(*sim){read, read, read}, "p"},
		"two versions":       {[]func(*sim){deny, rivalWrites, deny, deny}, "p"},
		"a renewal":          {[]func(*sim){deny, deny, deny, rivalWrites, deny}, "r"},
		"two quick versions": {[]func(*sim){deny, deny, deny, rivalWrites, deny, rivalWrites, deny}, "p"},
		"a pause":            {[]func(*sim){deny, deny, deny, pause}, "p"},
	} {
		s := newPolledKey(t, rules.Off{}, false).sim
		rivalWrites(s)
		for _, step := range tt.before {
			step(s)
		}
		if got := s.steps(deniedOp(t)); got != tt.want {
			t.Errorf("after %s: got the steps %q, want %q", name, got, tt.want)
		}
	}
}

func TestPolledGroupsAreBounded(t *testing.T) {
	all := polledGroups{}
	all.put([]byte("lock"), polling{polls: pollsToRead, until: time.Second}, 0)
	for i := range 3 * maxPolled {
		all.put([]byte(strconv.Itoa(i)), polling{polls: 1, until: time.Second}, 0)
	}
	if p := all.find([]byte("lock"), 0); len(all) > maxPolled || !p.isPolled() {
		t.Errorf("got %d groups and %+v, want at most %d and a polled lock", len(all), p, maxPolled)
	}
}
