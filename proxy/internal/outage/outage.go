// Package outage decides when unsent commands wait for the data backend, as --data-wait asks.
//
// Commands wait during a window, which begins with an outage and ends with it or after a fixed time.
// A long outage therefore delays commands only at its start. The rules:
//
//   - A backend that has never been usable has no window.
//   - A new window needs ten healthy seconds first, so a crash loop counts as one long outage.
//     An earlier failure gets what is left of the previous window.
//   - A wrong setting has no window, because waiting does not correct it.
package outage

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// healthyTime is how long the backend must be usable between two windows.
const healthyTime = 10 * time.Second

// Tracker follows the state of one backend. Any goroutine may call its methods. In the zero value, no command waits.
type Tracker struct {
	// Wait is the length of a window. It must not change after the first call.
	Wait time.Duration

	usable atomic.Bool // changed only with the mutex held

	mu       sync.Mutex
	usableAt time.Time
	deadline time.Time       // of the latest window
	window   context.Context // nil while the backend is usable, and before that
	cancel   context.CancelFunc
}

// Up records that the backend is usable.
func (t *Tracker) Up() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.usable.Swap(true) {
		t.usableAt = time.Now()
		t.endWindow()
	}
}

// Down records that the backend is unreachable, loading its data or demoted.
func (t *Tracker) Down() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.usable.Swap(false) {
		return
	}
	if t.deadline.IsZero() || time.Since(t.usableAt) >= healthyTime {
		t.deadline = time.Now().Add(t.Wait)
	}
	t.window, t.cancel = context.WithDeadline(context.Background(), t.deadline)
}

// Misconfigured records that the backend refuses the proxy, or is the wrong server.
func (t *Tracker) Misconfigured() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.usable.Store(false)
	t.endWindow()
}

func (t *Tracker) endWindow() {
	if t.window != nil {
		t.cancel()
		t.window = nil
	}
}

// Usable reports whether the backend is usable.
func (t *Tracker) Usable() bool { return t.usable.Load() }

// State reports whether the backend is usable. If commands should wait for it, window is not nil,
// and ends when they should stop.
func (t *Tracker) State() (usable bool, window context.Context) {
	if t.usable.Load() {
		return true, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.window == nil || t.window.Err() != nil {
		return t.usable.Load(), nil
	}
	return false, t.window
}
