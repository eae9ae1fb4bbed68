//go:build linux || darwin

package lockrun

import (
	"time"

	"golang.org/x/sys/unix"
)

// now reads a monotonic clock that all processes share, and that continues during a suspend.
// Go's own clock does neither.
func now() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(suspendAwareClock, &t); err != nil {
		panic(err) // the clock exists on every supported system
	}
	return time.Duration(t.Nano())
}
