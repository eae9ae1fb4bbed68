package redlock

import (
	"testing"
	"time"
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
