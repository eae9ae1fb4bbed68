package status

import (
	"testing"
	"time"
)

func TestPace(t *testing.T) {
	var p pace
	start := time.Unix(100, 0)
	for _, test := range []struct {
		count uint64
		after time.Duration
		want  uint64
	}{{10, 0, 0}, {50, time.Second / 2, 0}, {210, 2 * time.Second, 100}, {300, 2100 * time.Millisecond, 100}} {
		if got := p.perSecond(test.count, start.Add(test.after)); got != test.want {
			t.Errorf("%d after %v: %d a second, want %d", test.count, test.after, got, test.want)
		}
	}
}
