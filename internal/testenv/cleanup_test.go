package testenv

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// recorder is a test that keeps its cleanup and its failure.
type recorder struct {
	testing.TB
	cleanup func()
	failure string
}

func (r *recorder) Cleanup(f func())                  { r.cleanup = f }
func (r *recorder) Errorf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func failureOfCleanup(t *testing.T, stop func() error) string {
	r := &recorder{TB: t}
	Cleanup(r, stop)
	r.cleanup()
	return r.failure
}

func TestCleanupReportsOnlyAnError(t *testing.T) {
	for want, err := range map[string]error{"": nil, "cleanup: injected": errors.New("injected")} {
		if got := failureOfCleanup(t, func() error { return err }); got != want {
			t.Errorf("got the failure %q, want %q", got, want)
		}
	}
}

func TestCleanupThatHangsFailsWithItsStack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := failureOfCleanup(t, func() error {
			<-t.Context().Done()
			return nil
		})
		if !strings.Contains(got, "has not returned") || !strings.Contains(got, t.Name()+".func1.1") {
			t.Errorf("got the failure %q, want a timeout with the stack of the cleanup", got)
		}
	})
}
