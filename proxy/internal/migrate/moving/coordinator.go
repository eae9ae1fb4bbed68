package moving

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"redlock-proxy/proxy/internal/migrate/carry"
	"redlock-proxy/redlock/membership"
)

var errReplaced = errors.New("another REDLOCK MOVE has replaced this one; see REDLOCK STATUS")

// coordinator runs this proxy's moves in the background, so that they outlive their clients.
type coordinator struct {
	*carry.Carrier
	ctx context.Context

	mu  sync.Mutex
	job *job // the latest; its client may have left, so status keeps showing a failure
}

// job is one attempt at a move.
type job struct {
	to       membership.Phase
	force    bool
	cancel   context.CancelCauseFunc
	progress atomic.Pointer[string]
	done     chan struct{}

	// These are set before done is closed.
	err        error
	already    bool     // the locks were at the destination
	overridden []string // the problems of the risks that force has accepted
	endedIn    *Term
}

func (j *job) note(progress string) { j.progress.Store(&progress) }

// running is false for a nil job.
func (j *job) running() bool {
	if j == nil {
		return false
	}
	select {
	case <-j.done:
		return false
	default:
		return true
	}
}

// request returns the running job if it does what an operator asks for. Otherwise it replaces that job.
func (c *coordinator) request(to membership.Phase, force bool, run func(context.Context, *job)) *job {
	c.mu.Lock()
	defer c.mu.Unlock()
	if j := c.job; j.running() {
		if j.to == to && (j.force || !force) {
			return j
		}
		j.cancel(errReplaced)
	}
	return c.start(to, force, run)
}

// startIfIdle starts a job without force. It returns nil if one is running, which may be an operator's reversal.
func (c *coordinator) startIfIdle(to membership.Phase, run func(context.Context, *job)) *job {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.job.running() {
		return nil
	}
	return c.start(to, false, run)
}

// start starts a job. The mutex is held.
func (c *coordinator) start(to membership.Phase, force bool, run func(context.Context, *job)) *job {
	ctx, cancel := context.WithCancelCause(c.ctx)
	j := &job{to: to, force: force, cancel: cancel, done: make(chan struct{})}
	j.note("asking the other proxies")
	c.job = j
	go func() {
		defer close(j.done)
		defer cancel(nil)
		run(ctx, j)
	}()
	return j
}

// progress is a sentence about the latest job, or empty.
func (c *coordinator) progress(t *Term) string {
	if c == nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch j := c.job; {
	case j == nil:
	case j.running():
		return " REDLOCK MOVE is running: " + *j.progress.Load() + "."
	case j.err != nil && j.endedIn == t:
		return " The last REDLOCK MOVE has failed: " + j.err.Error() + "."
	}
	return ""
}
