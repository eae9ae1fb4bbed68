//go:build !unix

package admin

import "time"

// cpuTime is what the process has used.
func cpuTime() (system, user time.Duration) { return 0, 0 }
