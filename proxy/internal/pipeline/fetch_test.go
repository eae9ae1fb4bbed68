package pipeline

import (
	"testing"
	"testing/synctest"
)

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

// fetchStarts queues a fetch that fills the window, and reports whether it starts without a wait.
func fetchStarts(t *testing.T, s *Slot) bool {
	t.Cleanup(func() {
		s.p.mu.Lock()
		defer s.p.mu.Unlock()
		s.p.dead = true
		s.p.progress.Broadcast()
	})
	started := make(chan struct{}, 1)
	s.Fetch(fetchWindow, func(*Fetch) { started <- struct{}{} })
	synctest.Wait()
	return len(started) > 0
}

func TestUncommittedFetchFillsTheWindow(t *testing.T) {
	for name, order := range map[string][2]int{"in order": {1, 2}, "out of order": {2, 1}} {
		synctest.Test(t, func(t *testing.T) {
			p := newPipeline()
			slots := []*Slot{p.Append(0, 2), p.Append(0, 2), p.Append(0, 2)}
			if !fetchStarts(t, slots[order[0]]) {
				t.Errorf("%s: the first fetch waits, want it to start", name)
			}
			if fetchStarts(t, slots[order[1]]) {
				t.Errorf("%s: the second fetch starts, want it to wait", name)
			}
		})
	}
}

// The window cannot empty before the repetition ends.
func TestUncommittedFetchStartsIfARepetitionAwaitsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeline()
		repeated, large := p.Append(0, 2), p.Append(0, 2)
		large.fetched, p.committed = fetchWindow, p.tail
		awaited := p.Append(0, 2)
		awaited.heldBy = &repetition{slot: repeated}
		if !fetchStarts(t, awaited) {
			t.Error("the fetch waits, want it to start")
		}
	})
}
