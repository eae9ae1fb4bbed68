//go:build linux

package caller

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// aimSpread is the time over which a burst's releases are spread, so that a fault meets each step.
	aimSpread = 4 * time.Millisecond
	// aimTimeout ends the wait for those releases.
	aimTimeout  = 500 * time.Millisecond
	mostHolders = 256
)

// startWaiters starts the jobs of each style. Their number is fixed, so that a slow machine gets
// less work from them.
func (p *Paced) startWaiters(ctx context.Context) {
	for _, s := range slices.Repeat(p.crew.usableWaitStyles(), p.scale) {
		start := func(run func(*job)) {
			p.start(workload{name: s.name, run: func(j *job) {
				j.sleep(0, time.Second) // spreads the connections and first rounds
				run(j)
			}})
		}
		for range s.aimed { // these release as the fault begins
			start(func(j *job) { j.newWaiting(s, true).run(p.nextBurst(waitedTTL)) })
		}
		start(func(j *job) { // these waiters stay blocked until after the recovery
			j.home = j.proxy()
			j.newWaiting(s, true).run(ctx.Done())
		})
		start(func(j *job) { j.keepWaiting(ctx, s) })
	}
}

// keepWaiting runs one job after another, each on a new key.
func (j *job) keepWaiting(ctx context.Context, s waitStyle) {
	for n, name := 1, j.key; ctx.Err() == nil; n++ {
		j.key, j.home = fmt.Sprintf("%s.%d", name, n), j.proxy()
		q := j.newWaiting(s, j.chance(50))
		q.run(q.shortly())
		if j.crew.Strict {
			j.requireDecidable()
		}
		j.sleep(leastPatience, mostPatience)
	}
}

// trigger makes the holders of locks with waiters release them together.
type trigger struct {
	fired   chan struct{}
	holders atomic.Int64  // that wait for it
	replies chan struct{} // one for each release that has ended since it fired
}

func newTrigger() *trigger {
	return &trigger{fired: make(chan struct{}), replies: make(chan struct{}, mostHolders)}
}

// nextBurst returns a channel that is closed at the next burst, after a time, or when the load stops.
func (p *Paced) nextBurst(atMost time.Duration) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	due, t, delay := make(chan struct{}), p.next, between(p.delays, 0, aimSpread)
	t.holders.Add(1)
	go func() {
		defer close(due)
		select {
		case <-t.fired:
			time.Sleep(delay)
		case <-time.After(atMost):
			t.holders.Add(-1)
		case <-p.stopped:
		}
	}()
	return due
}

// beginReleases fires the trigger, and returns it.
func (p *Paced) beginReleases() *trigger {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last, p.next = p.next, newTrigger()
	close(p.last.fired)
	return p.last
}

// Release makes the holders release their locks to the waiters, and returns when half of them
// have their reply.
func (p *Paced) Release() {
	t, timeout := p.beginReleases(), time.After(aimTimeout)
	for range t.holders.Load() / 2 {
		select {
		case <-t.replies:
		case <-timeout:
			return
		}
	}
}

// released tells [Paced.Release] that a release has ended.
func (p *Paced) released() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case p.last.replies <- struct{}{}:
	default:
	}
}

func (p *Paced) countHandOver(style string) {
	p.crew.tally("locks and permits handed over to waiters")
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handOvers[style]++
	p.totals.HandOvers++
}
