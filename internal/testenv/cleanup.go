package testenv

import (
	"runtime/pprof"
	"strings"
	"testing"
	"time"
)

// Cleanup is t.Cleanup for a function that waits for other goroutines, which a failed test may
// have left blocked. After [HangTimeout] it fails the test with all stacks, and lets the remaining
// cleanups run. The function must not use t, because it may outlive the test.
func Cleanup(t testing.TB, stop func() error) {
	t.Helper()
	t.Cleanup(func() {
		t.Helper()
		stopped := make(chan error, 1)
		go func() { stopped <- stop() }()
		select {
		case err := <-stopped:
			if err != nil {
				t.Errorf("cleanup: %v", err)
			}
		case <-time.After(HangTimeout):
			var stacks strings.Builder
			_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Builder does not fail
			t.Errorf("cleanup has not returned after %v:\n%s", HangTimeout, &stacks)
		}
	})
}
