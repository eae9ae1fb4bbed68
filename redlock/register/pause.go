package register

import "time"

// The proxy's own pause is not a silence of the masters. A turn therefore gets its time again when the
// process resumes, and first reads the answers that wait in the sockets.

// resumed returns the Clock time at which the latest pause ended, if the turn has met it. Otherwise it
// returns when the turn began.
func (t *turn) resumed(now time.Duration) time.Duration {
	if !t.mayPostpone() {
		return t.began
	}
	return max(t.began, t.r.pauses.Resumed(now))
}

// excusePause postpones the turn's operations after a pause. It reports whether the present round is
// older than that pause, and may still be answered. t.mu is held.
func (t *turn) excusePause(now time.Duration) (awaitsAnswers bool) {
	resumed := t.resumed(now)
	if resumed == t.began || now >= resumed+t.r.OpTimeout {
		return false
	}
	t.progressed(resumed)
	return t.round != nil && t.round.began < resumed
}
