package dial

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesGrowUntilAConnectionLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var pauses []time.Duration // the longest that they may have been
		last := time.Now()
		Again(ctx, func() time.Duration {
			pause := shortestPause
			for pause < time.Since(last) {
				pause *= 2
			}
			pauses, last = append(pauses, pause), time.Now()
			switch len(pauses) {
			case 4:
				return LongestPause + 1
			case 6:
				cancel()
			}
			return 0
		})
		want := []time.Duration{50, 50, 100, 200, 50, 100}
		for i := range want {
			want[i] *= time.Millisecond
		}
		if !slices.Equal(pauses, want) {
			t.Errorf("got %v, want %v", pauses, want)
		}
	})
}
