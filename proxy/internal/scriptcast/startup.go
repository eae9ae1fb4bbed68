package scriptcast

import (
	"sync"
	"sync/atomic"
)

// startup lets calls wait for the scripts that a new proxy fetches. It is safe for concurrent use.
type startup struct {
	attempts atomic.Int64 // the running ones that calls wait for
	finished atomic.Bool  // the proxy has had its scripts, so no call waits for a later attempt

	mu      sync.Mutex    // guards changed
	changed chan struct{} // closed by notify; nil while no call waits
}

// beginWait makes calls wait for an attempt, unless the startup has finished.
func (s *startup) beginWait() (end func()) {
	if s.finished.Load() {
		return func() {}
	}
	s.attempts.Add(1)
	return func() {
		s.attempts.Add(-1)
		s.notify()
	}
}

func (s *startup) finish() { s.finished.Store(true) }

// notify follows the arrival of scripts, or the end of an attempt.
func (s *startup) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

func (s *startup) nextChange() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.changed
}

// Starting reports whether this proxy is fetching its first scripts.
func (c *Caster) Starting() bool { return c.startup.attempts.Load() > 0 }

// Await returns when arrived reports true, or the proxy is no longer [Caster.Starting]. The wait has no
// timeout of its own, which could end it in the middle of a fetch. Each request of the fetch has one.
func (c *Caster) Await(arrived func() bool) {
	for {
		changed := c.startup.nextChange()
		if !c.Starting() || arrived() {
			return
		}
		<-changed
	}
}
