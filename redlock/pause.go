package redlock

import (
	"time"

	"redlock-proxy/internal/absence"
	"redlock-proxy/internal/timing"
)

// The proxy's own pause is not a silence of the masters, so a client's command gets its time again
// when the process resumes:
//
//   - A round does not expire before the answers that wait in the sockets have been read.
//   - If its calls were still queued, it is repeated or retried as far as the usual rules allow.
//
// A further round is no later than a command that has waited in the client's socket, and
// absence.go holds it back in the same way. An operation without an [Op.Origin] gets no more time.

// resumed returns the Clock time at which the proxy's latest pause ended. It is far in the past if
// that pause does not count for the operation.
func (o *operation) resumed() time.Duration {
	if o.op == nil || !o.unified { // an upgrade waits only for commands that keep their limit
		return timing.NeverPaused
	}
	return absence.Resumed(o.op.Origin)
}

// excusePause counts the operation's limit from the end of the latest pause, if that is later.
func (o *operation) excusePause() { o.limit = max(o.limit, o.resumed()+o.q.times.Command()) }

// retriesEnd returns the Clock time until which a release is retried.
func (o *operation) retriesEnd() time.Duration {
	if o.q.unique(o.swap().Key) { // without a grant ID, a later try could meet the token's next use
		return o.began + releasePatience
	}
	return max(o.began+releasePatience, o.resumed()+max(releasePatience, o.q.times.Timeout()))
}

// metPause reports whether the proxy has been paused since the round began.
func (r *round) metPause() bool { return r.started < r.o.resumed() }

// lostTimeInPause reports whether an undecided round may lack its votes only because the proxy was
// paused, and there is time for another.
func (r *round) lostTimeInPause(t *tally, now time.Duration) bool {
	return r.metPause() && now < r.o.limit && r.metStall(t)
}

// postponesExpiry reports whether a round that is due gets more time, because the proxy was paused.
func (r *round) postponesExpiry() bool {
	q := r.o.q
	left := r.o.resumed() + q.times.Timeout() - q.clock.Now()
	if r.phase != voting || !r.metPause() || left <= 0 {
		return false
	}
	q.clock.AfterFunc(left, r.expire)
	return true
}
