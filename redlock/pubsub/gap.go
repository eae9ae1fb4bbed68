package pubsub

import (
	"math"
	"time"
)

// A published message is on a quorum of masters, so it can be lost only while the links to a
// quorum are all interrupted. An interruption is noticed late, for example after a pause of this
// process. It therefore counts from the last command that the master answered. A refusal interrupts only its topic.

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

// OnTopicGap sets a function that is called when subscriptions that are ready may have missed a
// message. That is when the connections to a quorum are interrupted, and again when this ends,
// because subscriptions become ready in between. f may be called from any goroutine.
// Its argument says which topics are affected. Refusals can affect only some.
func (b *Bus) OnTopicGap(f func(affects func(Topic) bool)) { b.onGap.Store(&f) }

// unlockAndReport releases the lock, and reports a gap of all topics or of those in b.gaps.
func (b *Bus) unlockAndReport(all bool) {
	var some map[Topic]bool
	if len(b.gaps) > 0 {
		some, b.gaps = b.gaps, map[Topic]bool{}
	}
	b.mu.Unlock()
	hasGap := all || some != nil
	if f := b.onGap.Load(); hasGap && f != nil && b.ctx.Err() == nil {
		(*f)(func(t Topic) bool { return all || some[b.carrier(t)] })
	}
}

// review notes the topics that a quorum has begun or ceased to lack. The lock is held.
func review[V any](b *Bus, topics map[Topic]V) {
	for topic := range topics {
		lacks := func(l *link) bool { return l.interrupted() || l.acked[topic] < 0 && l.refused[topic] != "" }
		if s := b.topics[topic]; s != nil && s.deaf != b.members.most(lacks) {
			s.deaf, b.gaps[topic] = !s.deaf, true
		}
	}
}

// quorumInterrupted reports whether a quorum was interrupted at some time after t. The lock is held.
func (b *Bus) quorumInterrupted(t time.Duration) bool {
	return b.members.most(func(l *link) bool { return l.resumedAt > t })
}

// interrupt notes that the link has no connection, and reports whether a gap begins. The lock
// is held.
func (l *link) interrupt() (gap bool) {
	if l.broken {
		return false
	}
	l.resumedAt, l.broken = never, true
	review(l.bus, l.bus.topics)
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
	review(b, b.topics)
	// Without a newer confirmation, the next loss of a link would seem to overlap this one.
	for _, each := range b.links {
		each.probe()
	}
	return gap
}
