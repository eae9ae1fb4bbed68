//go:build unix

package admin

import (
	"syscall"
	"time"
)

// cpuTime is what the process has used.
func cpuTime() (system, user time.Duration) {
	var used syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &used) != nil {
		return 0, 0
	}
	return time.Duration(used.Stime.Nano()), time.Duration(used.Utime.Nano())
}
