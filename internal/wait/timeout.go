package wait

import (
	"sync"
	"time"
)

// timeoutSteps is how many timers make up a [Timeout].
const timeoutSteps = 8

// Timeout is a timer for the answer of a server. A pause of the process uses up only one of its steps,
// so an answer that waits in a socket is read before it expires.
type Timeout struct {
	mu    sync.Mutex
	timer *time.Timer
	left  int // steps; 0 once it has expired or is stopped
}

// AfterTimeout calls expire on its own goroutine when the process has been running for d.
func AfterTimeout(d time.Duration, expire func()) *Timeout {
	t, step := &Timeout{left: timeoutSteps}, d/timeoutSteps
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(step, func() {
		if t.advance(step) {
			expire()
		}
	})
	return t
}

// advance ends a step, and reports whether it was the last.
func (t *Timeout) advance(step time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.left == 0 {
		return false
	}
	if t.left--; t.left > 0 {
		t.timer.Reset(step)
	}
	return t.left == 0
}

// Stop reports whether it has kept the timeout from expiring.
func (t *Timeout) Stop() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	running := t.left > 0
	t.left = 0
	t.timer.Stop()
	return running
}

// Expired is [AfterTimeout] for a select statement. The channel is closed when the timeout expires.
func Expired(d time.Duration) (<-chan struct{}, *Timeout) {
	expired := make(chan struct{})
	return expired, AfterTimeout(d, func() { close(expired) })
}
