package pubsub

import (
	"math"
	"time"
)

// A published message is on a quorum of masters, so it can be lost only while the links to a
// quorum are all interrupted. An interruption is noticed late, for example after a pause of this
// process. It therefore counts from the last command that the master answered.

// never is the resumedAt of a link that is still interrupted.
const never time.Duration = math.MaxInt64

// continuity records when a link may have missed messages. It is guarded by Bus.mu.
type continuity struct {
	resumedAt   time.Duration // the end of the last interruption; 0 if there was none
	confirmedAt time.Duration // every message that the master sent before this time has arrived
	broken      bool          // a connection has failed in the present interruption
	wantsProbe  bool          // a PING is to follow the next changes of topics
}

func (c *continuity) interrupted() bool { return c.resumedAt == never }

// OnGap sets a function that is called when subscriptions that are ready may have missed a
// message. That is when the connections to a quorum are interrupted, and again when this ends,
// because subscriptions become ready in between. f may be called from any goroutine.
func (b *Bus) OnGap(f func()) { b.onGap.Store(&f) }

// reportGap must be called without the lock.
func (b *Bus) reportGap() {
	if f := b.onGap.Load(); f != nil && b.ctx.Err() == nil {
		(*f)()
	}
}

// quorumInterrupted reports whether a quorum of members was interrupted at some time after t.
// The lock is held.
func (b *Bus) quorumInterrupted(t time.Duration) bool {
	n := 0
	for _, l := range b.members {
		if l.resumedAt > t {
			n++
		}
	}
	return n >= b.members.need()
}

// interrupt notes that the link has no connection, and reports whether a gap begins. The lock
// is held.
func (l *link) interrupt() (gap bool) {
	if l.broken {
		return false
	}
	l.resumedAt, l.broken = never, true
	return l.bus.members.has(l) && l.bus.quorumInterrupted(l.confirmedAt)
}

// probe sends a PING after the pending changes of topics. The lock is held.
func (l *link) probe() {
	l.wantsProbe = true
	l.nudge()
}

// confirm notes the answer to a question, and reports whether a gap ends. The answer to the
// last probe ends an interruption, because the master then has all topics. The lock is held.
func (l *link) confirm(q question) (gap bool) {
	b := l.bus
	l.confirmedAt = q.sent
	if !q.probe || l.wantsProbe || !l.interrupted() {
		return false
	}
	now := b.now()
	gap = b.members.has(l) && b.quorumInterrupted(now)
	l.resumedAt, l.broken = now, false
	// Without a newer confirmation, the next loss of a link would seem to overlap this one.
	for _, each := range b.links {
		each.probe()
	}
	return gap
}
