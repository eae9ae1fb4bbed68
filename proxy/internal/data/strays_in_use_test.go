package data

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestManyShapesDoNotHideALockInUse(t *testing.T) {
	for name, tt := range map[string]struct {
		prefix string
		ago    time.Duration
	}{
		"shapes that are no longer used": {"old:", inUseTime},
		"shapes of a dry run":            {"tried:", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &Redis{cfg: Config{Logger: slog.New(slog.DiscardHandler)}}
				r.cfg.TryLockKeys = []string{"tried:*"}
				r.trial = newTrial(&r.cfg)
				for n := range 2 * mostShapes {
					r.reportStray([]byte(tt.prefix + strings.Repeat("x:", n)))
				}
				time.Sleep(tt.ago)
				r.reportStray([]byte("job:1"))
				if keys := r.UnprotectedInUse(); !slices.Contains(keys, "job:1") || len(keys) > mostShapes+1 {
					t.Errorf("got %q, want job:1 and at most %d others", keys, mostShapes)
				}
			})
		})
	}
}
