package pipeline

import "testing"

func TestFetchWaitsOnlyWhileEarlierJobsCanFinish(t *testing.T) {
	const huge = fetchWindow
	for name, tt := range map[string]struct {
		other      *Slot // follows an unanswered command, and precedes the last
		seq        uint64
		size       int
		unread     int
		held, want bool
	}{
		"an empty window":            {other: &Slot{}, seq: 2, size: huge},
		"room in the window":         {other: &Slot{fetched: PacedFetch}, seq: 2, size: PacedFetch},
		"a value in flight":          {other: &Slot{fetched: huge}, seq: 2, size: huge, want: true},
		"a huge reply":               {other: &Slot{fetched: huge, ready: true, held: huge}, seq: 2, size: huge, want: true},
		"a small reply":              {other: &Slot{fetched: huge, ready: true, held: 4}, seq: 2, size: huge},
		"its own earlier values":     {other: &Slot{fetched: huge}, seq: 1, size: huge},
		"the first command":          {other: &Slot{fetched: huge}, seq: 0, size: huge},
		"a repetition awaits it":     {other: &Slot{fetched: huge}, seq: 2, size: huge, held: true},
		"unread output":              {other: &Slot{}, seq: 0, size: PacedFetch, unread: 1, want: true},
		"unread output, small value": {other: &Slot{}, seq: 0, size: PacedFetch - 1, unread: 1},
	} {
		p := &Pipeline{ring: []*Slot{{}, tt.other, {}, nil}, committed: 3, usage: usage{outgoing: tt.unread}}
		slot := p.ring[tt.seq]
		if tt.held {
			slot.heldBy = &repetition{slot: p.ring[0]}
		}
		if got := p.mustWait(&Fetch{slot: slot, seq: tt.seq, size: tt.size}); got != tt.want {
			t.Errorf("%s: got a wait: %v, want %v", name, got, tt.want)
		}
	}
}
