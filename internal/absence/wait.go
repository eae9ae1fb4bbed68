package absence

import (
	"slices"
	"sync/atomic"
	"time"
)

// Held commands continue together, as they would after a pause. If each polled on its own, a client
// could repeat its release and lock again through this proxy before its first release had continued.

// waiter is a held command.
type waiter struct {
	resume func()
	woken  atomic.Bool
}

func (w *waiter) wake() {
	if !w.woken.Swap(true) {
		w.resume()
	}
}

// Await calls resume once, when the command may no longer be [Origin.Held] or after a timeout.
// resume runs on a timer of the Clock, and must not block.
func (o Origin) Await(timeout time.Duration, resume func()) {
	m, w := o.client.monitor, &waiter{resume: resume}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.holds(o.db, m.cfg.Clock.Now()) {
		m.waiters = append(m.waiters, w)
	} else {
		timeout = 0
	}
	m.cfg.Clock.AfterFunc(timeout, w.wake)
}

// wakeAll resumes the held commands in the order in which they began to wait. m.mu is held.
func (m *Monitor) wakeAll() {
	waiters := m.waiters
	m.waiters = nil
	m.cfg.Clock.AfterFunc(0, func() {
		for _, w := range waiters {
			w.wake()
		}
	})
}

// forgetWoken removes the commands whose timeouts have ended. m.mu is held.
func (m *Monitor) forgetWoken() {
	m.waiters = slices.DeleteFunc(m.waiters, func(w *waiter) bool { return w.woken.Load() })
}
