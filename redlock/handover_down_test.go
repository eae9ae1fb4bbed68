package redlock

import "testing"

func TestFrozenKeyIsHandedOverWhileAMasterIsDown(t *testing.T) {
	for name, swap := range map[string]Swap{
		"acquire": acquireOf("a"), "extend": extendOf("a"), "release": releaseOf("a"), "read": {Key: []byte("k")},
	} {
		for _, n := range []int{3, 4, 5} {
			h := newHandDriven(t, n)
			for _, m := range h.masters[n/2+1:] {
				m.down = "connection refused"
			}
			op := &Op{Swap: swap, Unified: true, Done: func(*Op) { h.done++ }}
			h.q.Start(op, 0)
			for i := range n/2 + 1 {
				h.take(i).Deliver(Answer{Status: Answered, Votes: true, Before: State{Kind: WrongType}})
			}
			if h.wantDone(1); op.Outcome.Handover == nil {
				t.Errorf("%s on %d masters: got error %v, want a handover", name, n, op.Outcome.Err)
			}
		}
	}
}
