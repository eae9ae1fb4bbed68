package pubsub

import "time"

// readyTimeout is how long a subscriber waits for a quorum of masters. Later
// it is told to go ahead: the topic is subscribed to as masters come back.
const readyTimeout = 2 * time.Second

// waiter waits until a quorum has all changes up to a version. It is guarded by Bus.mu.
type waiter struct {
	topic   Topic // a master that refuses it does not count
	version int64
	ready   func(refusal string)
	refusal string // see [Subscription.WhenSettled]
	timer   *time.Timer
	over    bool
}

// WhenReady calls ready once: at once if a quorum of masters has the subscription
// with its present subscribers; when it has; or when no quorum is available, because too
// many masters are down, or after two seconds unless they are working through earlier subscriptions.
func (s *Subscription) WhenReady(ready func()) { s.WhenSettled(func(string) { ready() }) }

// WhenSettled is WhenReady with a member's error reply, if one refused and no quorum has the subscription.
func (s *Subscription) WhenSettled(done func(refusal string)) { s.bus.await(s.topic, &s.version, done) }

// await is WhenReady for any version, which it reads under the lock.
func (b *Bus) await(topic Topic, version *int64, ready func(string)) {
	b.mu.Lock()
	w := &waiter{topic: topic, version: *version, ready: ready}
	wait := !b.settled(w)
	if wait {
		b.startTimer(w)
		b.waiting = append(b.waiting, w)
	}
	b.mu.Unlock()
	if !wait {
		ready(w.refusal)
	}
}

// startTimer lets the time pass in two halves, so that one pause of this process cannot end the
// wait. The lock is held.
func (b *Bus) startTimer(w *waiter) {
	w.timer = time.AfterFunc(readyTimeout/2, func() { time.AfterFunc(readyTimeout/2, func() { b.giveUp(w) }) })
}

// settled reports whether waiting for a quorum is over. The lock is held.
func (b *Bus) settled(w *waiter) bool {
	has, may := 0, 0
	need := b.members.need()
	for _, l := range b.members {
		switch {
		case l.down:
		case l.synced >= w.version && l.refused[w.topic] != "":
			w.refusal = l.refused[w.topic]
		case l.synced >= w.version && !l.interrupted():
			has++
		default:
			may++
		}
	}
	if has >= need {
		w.refusal = ""
	}
	return has >= need || has+may < need
}

// giveUp ends a wait for a quorum. The links that lag count as interrupted, so that the
// subscriber learns of the gap when they catch up.
func (b *Bus) giveUp(w *waiter) {
	defer b.release()
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case w.over:
	case b.now()-b.progressAt < readyTimeout/2:
		b.startTimer(w)
	default:
		w.over = true
		for _, l := range b.links {
			if l.synced < w.version {
				l.resumedAt = never
				l.probe()
			}
		}
	}
}

// release ends the settled waits. Masters answer in order, so it stops at the first one that is
// not settled. The lock is not held.
func (b *Bus) release() {
	var ready []*waiter
	b.mu.Lock()
	for len(b.waiting) > 0 && (b.waiting[0].over || b.settled(b.waiting[0])) {
		w := b.waiting[0]
		if !w.over {
			w.timer.Stop()
			w.over, b.progressAt = true, b.now()
		}
		ready = append(ready, w)
		b.waiting[0] = nil
		b.waiting = b.waiting[1:]
	}
	b.mu.Unlock()
	for _, w := range ready {
		w.ready(w.refusal)
	}
}
