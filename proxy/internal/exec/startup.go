package exec

import "time"

// awaitStart delays a connection's first command on a database that is still being opened.
func awaitStart(q Quorum) {
	const longestPause = 20 * time.Millisecond
	for pause := time.Millisecond; q.Starting(); pause = min(pause*3/2, longestPause) {
		time.Sleep(pause)
	}
}

// AwaitMasters waits while the proxy connects to the masters for the first time. It returns how
// long an answer from them is worth waiting for.
func (e *Engine) AwaitMasters() time.Duration {
	if q, err := e.Quorum(0); err == nil {
		awaitStart(q)
		if q.ExpectsQuorum() {
			return e.Times.Timeout()
		}
	}
	return e.Times.KnownOutage()
}
