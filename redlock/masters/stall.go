package masters

import (
	"sync"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// stallTimeout is how long a recovery may make no progress, beyond its wait for earlier rounds.
const stallTimeout = 10 * time.Second

// pageTrips is about how many round trips a page of keys can take. It extends stallTimeout.
const pageTrips = 100

// stallWatch notices that a master is not getting closer to a vote, whatever the reason.
// It spans attempts and connections, so a resync that keeps starting over has stalled too.
type stallWatch struct {
	mu         sync.Mutex
	recovering bool
	since      time.Duration // Clock time of the last progress
	pages      int64         // the most that any attempt has scanned
	failure    string        // the last error
}

// advance notes how many pages the current attempt has scanned.
func (w *stallWatch) advance(now time.Duration, pages int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if pages > w.pages {
		w.pages = pages
		w.since = now
		w.failure = ""
	}
}

// note records the result of a step of the recovery.
func (w *stallWatch) note(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failure = ""; err != nil {
		w.failure = dial.Sentence(err.Error())
	}
}

// check marks a report as stalled if there has been no progress within the timeout.
// The health log has it called several times a second.
func (w *stallWatch) check(r *health.Master, now, timeout time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	inRecovery := r.Cause == membership.Resynchronises || r.Cause == membership.Pending
	waitsAfterError := r.Cause == membership.Waits && w.failure != ""
	switch {
	case !inRecovery && !waitsAfterError:
		w.recovering = false
		w.pages = 0
		w.failure = ""
	case !w.recovering:
		w.recovering, w.since = true, now
	case now-w.since > timeout:
		r.Cause, r.Reason = membership.Stalled, r.Reason+"; recovery has stalled"
		if w.failure != "" {
			r.Reason += ": " + w.failure
		}
	}
}
