package redlock

import (
	"sync"
	"time"
)

// A completion never evicts a contender's copy, because the contender may still count it. Clients
// that poll a lock could therefore occupy the master that it lacks without a gap, so they make room.

// makeRoom ends an acquire that has lost. If it had a copy, it and its waiters pause first, and
// outcome is evaluated after the rollback.
func (o *operation) makeRoom(r *round, outcome func() Outcome, do *actions) {
	q, now := o.q, o.q.clock.Now()
	pause := 2*q.times.Reread() + 2*min(now-r.started, q.backoff())
	if !o.shouldMakeRoom(r, now, pause) {
		o.finish(outcome(), do)
		return
	}
	r.makingRoom, do.unlist = true, r
	q.clock.AfterFunc(pause, func() {
		o.update(func(do *actions) {
			if r.makingRoom = false; o.op != nil {
				o.finish(outcome(), do)
			}
			r.forget(do)
		})
	})
}

// shouldMakeRoom reports whether an acquire that has lost pauses before its reply.
func (o *operation) shouldMakeRoom(r *round, now, pause time.Duration) bool {
	switch {
	case o.op == nil:
		return false // there is no reply to hold back
	case o.followed.Load() && !o.mayRemain():
		return false // a later command has been sent, and no quorum of the attempt's copies can remain
	case r.countVotes(r.created) == 0:
		return false // no master has reported a copy that could keep an offer out
	case now+2*pause >= o.limit:
		return false // the command has too little time left
	}
	return !o.q.off.Room
}

// keepsLosing reports whether a denied acquire has taken a master that the holder has lacked for
// some time. Locks that change hands quickly are thus not slowed down.
func (r *round) keepsLosing(out *Outcome) bool {
	if r.class != classAcquire {
		return false
	}
	isDenial := out.RetryAfter == 0 && out.Err == nil && !out.Applied
	if !isDenial || r.countVotes(r.created) == 0 {
		return false
	}
	q := r.o.q
	age := q.incomplete.age(uint64(out.State.ID)^q.lockNumber(r.table.Key, out.State.Value), q.clock.Now())
	return age > q.times.Resend() && age < q.times.Command()
}

// incompleteGrants remembers when contenders first met a grant that some master lacked.
type incompleteGrants struct {
	mu    sync.Mutex
	since map[uint64]time.Duration
}

// age returns for how long a grant has been known. A full table starts over.
func (g *incompleteGrants) age(grant uint64, now time.Duration) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if since, known := g.since[grant]; known {
		return now - since
	}
	if g.since == nil || len(g.since) >= maxCompletions {
		g.since = map[uint64]time.Duration{}
	}
	g.since[grant] = now
	return 0
}
