package redlock

import (
	"slices"
	"testing"
	"time"
)

// drawingMasters issue a key's tokens only in increasing order. The key "ahead" begins at a floor.
func drawingMasters(t *testing.T, wall, floor int64) *handDriven {
	h := newHandDriven(t, 3)
	h.q.wall = func() int64 { return wall }
	for i := range h.masters {
		last := map[string]int64{"ahead": floor}
		h.q.masters[i] = scriptedFencer{h.masters[i], h, func(n Numbering) Numbered {
			before := last[string(n.Key)]
			last[string(n.Key)] = max(before, n.Number)
			return Numbered{Votes: true, Mine: true, Given: n.Number > before, Number: last[string(n.Key)]}
		}}
	}
	return h
}

func TestConcurrentDrawsShareTheirRounds(t *testing.T) {
	const wall, floor = 1e6, 1e9
	h := drawingMasters(t, wall, floor)
	for _, tt := range []struct {
		key    string
		rounds time.Duration
		first  int64
	}{{"k", 1, wall}, {"ahead", 2, floor + 1}, {"other", 1, wall}} {
		var got, want []int64
		for i := range int64(10) {
			want = append(want, tt.first+i)
			h.q.Draw([]byte(tt.key), func(n int64, _ error) { got = append(got, n) })
		}
		if h.pass(tt.rounds * time.Millisecond); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", tt.key, got, want)
		}
	}
}
