package redlock

import (
	"testing"
	"time"

	"redlock-proxy/internal/timing"
)

// scriptedFencer answers requests for fencing tokens after a millisecond.
type scriptedFencer struct {
	Master
	clock  Clock
	answer func(Numbering) Numbered
}

func (m scriptedFencer) Fence(n Numbering, answer func(Numbered)) {
	m.clock.AfterFunc(time.Millisecond, func() { answer(m.answer(n)) })
}

// A request can overtake the acquire at the slowest master, while another one fails.
func TestFenceWaitsForALateCopy(t *testing.T) {
	for arrival, wantToken := range map[time.Duration]bool{handTimeout / 4: true, time.Hour: false} {
		h := newHandDriven(t, 3)
		for i, since := range []time.Duration{0, arrival, -1} {
			h.q.masters[i] = scriptedFencer{h.masters[i], h, func(n Numbering) Numbered {
				return Numbered{Votes: since >= 0, Mine: h.now >= since, Given: true, Number: n.Number}
			}}
		}
		var token int64
		var failure error
		h.q.Fence([]byte("k"), []byte("mine"), true, func(n int64, err error) { token, failure = n, err })
		if h.pass(handTimeout); (token > 0) != wantToken || (failure == nil) != wantToken {
			t.Errorf("copy after %v: got %d, %v; want a token: %v", arrival, token, failure, wantToken)
		}
	}
}

// stalledClock runs no timer before a time.
type stalledClock struct {
	Clock
	until time.Duration
}

func (c stalledClock) AfterFunc(d time.Duration, f func()) {
	c.Clock.AfterFunc(max(d, c.until-c.Now()), f)
}

// A waiter's acquire can overtake the last holder's release on m2, which then refuses it. The token
// needs both other masters, and m1 stalls for longer than a round.
func TestFenceOutlastsAStallOfADecidingMaster(t *testing.T) {
	for _, silent := range []bool{false, true} {
		for stall, wantToken := range map[time.Duration]bool{1500 * time.Millisecond: true, 2800 * time.Millisecond: true, time.Hour: false} {
			h := newHandDriven(t, 3)
			h.q.times = timing.For(0)
			for i := range h.masters {
				m := scriptedFencer{h.masters[i], h, func(n Numbering) Numbered {
					return Numbered{Votes: i != 1 || h.now >= stall, Mine: i != 2, Given: true, Number: n.Number}
				}}
				if i == 1 && silent {
					m.clock = stalledClock{h, stall}
				}
				h.q.masters[i] = m
			}
			var token int64
			var failure error
			h.q.Fence([]byte("k"), []byte("mine"), true, func(n int64, err error) { token, failure = n, err })
			if h.pass(h.q.times.Command()); (token > 0) != wantToken || (failure == nil) != wantToken {
				t.Errorf("stall of %v, silent %v: got %d, %v; want a token: %v", stall, silent, token, failure, wantToken)
			}
		}
	}
}
