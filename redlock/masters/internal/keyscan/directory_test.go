package keyscan

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestListingEndsOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scan{Directory: new(Directory), listers: []Lister{struct{ Lister }{}}, failed: make([]error, 1)}
		ctx, cancel := s.UntilStalled(t.Context(), func() time.Duration { return time.Millisecond })
		defer cancel()
		for page := range 100 {
			time.Sleep(ListTimeout - time.Second)
			if err := s.each(0, 1, func(int, Lister) error { return ctx.Err() }); err != nil {
				t.Fatalf("page %d: %v", page, err)
			}
		}
		if time.Sleep(2*ListTimeout + time.Second); ctx.Err() == nil {
			t.Error("a stalled listing continues")
		}
	})
}
