package redlock

import (
	"fmt"
	"testing"
)

// With one master out, the slower of the other two decides. If the gate did not wait for it,
// a burst would queue there until every command timed out.
func TestGateCountsARoundUntilItIsDecided(t *testing.T) {
	starts := map[string]func(h *handDriven, key []byte){
		"round": func(h *handDriven, key []byte) {
			h.start(Swap{Key: key, Absent: Leaf{Effect: Set, Value: []byte("t"), TTL: 1000}})
		},
		"poll": func(h *handDriven, key []byte) { h.q.NewPoll().Ask(key, nil, handTimeout, func(int, Answer) {}) },
	}
	vote, abstention, unsent := Answer{Status: Answered, Votes: true, Applied: true}, Answer{Status: Answered}, Answer{Status: Unsent}
	for _, tt := range []struct {
		name     string
		answers  [2]Answer // the third master is slow
		wantFull bool
	}{
		{"a quorum voted", [2]Answer{vote, vote}, false},
		{"one is down", [2]Answer{unsent, vote}, true},
		{"one does not vote", [2]Answer{abstention, vote}, true},
		{"two are down", [2]Answer{unsent, unsent}, false},
	} {
		for kind, start := range starts {
			t.Run(kind+", "+tt.name, func(t *testing.T) {
				h, rounds := newHandDriven(t, 3), 0
				gate := h.q.Admission()
				for ; !gate.Full(); rounds++ {
					start(h, fmt.Append(nil, rounds))
				}
				for i, a := range tt.answers {
					for range rounds {
						h.take(i).Deliver(a)
					}
				}
				if got := gate.Full(); got != tt.wantFull {
					t.Errorf("before the last answer: got full %v, want %v", got, tt.wantFull)
				}
				for range rounds {
					h.take(2).Deliver(vote)
				}
				again := 0
				for ; !gate.Full(); again++ {
					start(h, fmt.Append(nil, "again", again))
				}
				if again != rounds {
					t.Errorf("afterwards the gate admits %d rounds, want %d", again, rounds)
				}
			})
		}
	}
}

// slowNumberer answers requests for fencing tokens only when the test does.
type slowNumberer struct {
	Master
	answers []func(Numbered)
}

func (m *slowNumberer) Fence(_ Numbering, answer func(Numbered)) {
	m.answers = append(m.answers, answer)
}

func TestGateCountsRequestsForFencingTokens(t *testing.T) {
	const burst = 1000
	h := newHandDriven(t, 1)
	m := &slowNumberer{Master: h.masters[0]}
	h.q.masters[0], h.q.wall = m, func() int64 { return 1 }
	start := func() {
		for range burst {
			h.q.Draw([]byte("k"), func(int64, error) {})
		}
	}
	if start(); !h.q.Admission().Full() {
		t.Error("the gate is open during a burst")
	}
	for _, answer := range m.answers {
		answer(Numbered{Votes: true, Mine: true, Given: true, Number: 1})
	}
	if h.q.Admission().Full() {
		t.Error("the gate is closed after the answers")
	}
	h.pass(handTimeout) // the timers of answered requests must not count them out again
	if start(); !h.q.Admission().Full() {
		t.Error("the gate is open during the next burst")
	}
}
