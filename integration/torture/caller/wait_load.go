//go:build linux

package caller

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// aimSpread is the time over which a burst's releases are spread, so that a fault meets each step.
	aimSpread = 4 * time.Millisecond
	// aimTimeout ends the wait for a release, if there is none to make.
	aimTimeout = 100 * time.Millisecond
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
		j.sleep(leastPatience, mostPatience)
	}
}

// nextBurst returns a channel that is closed at the next burst, after a time, or when the load stops.
func (p *Paced) nextBurst(atMost time.Duration) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	due, burst, delay := make(chan struct{}), p.burst, between(p.delays, 0, aimSpread)
	go func() {
		defer close(due)
		select {
		case <-burst:
			time.Sleep(delay)
		case <-time.After(atMost):
		case <-p.stopped:
		}
	}()
	return due
}

// beginReleases makes the holders of all locks with waiters release them.
func (p *Paced) beginReleases() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.burst)
	p.burst = make(chan struct{})
}

// Release makes the holders release their locks to the waiters, and returns at the first reply.
func (p *Paced) Release() {
	p.beginReleases()
	select {
	case <-p.releases:
	case <-time.After(aimTimeout):
	}
}

// released tells [Paced.Release] that a release has ended.
func (p *Paced) released() {
	select {
	case p.releases <- struct{}{}:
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
