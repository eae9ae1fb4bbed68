//go:build linux

package caller

import (
	"context"
	"time"
)

const (
	// aimedJobs is how many jobs of each style keep their lock until the first burst.
	aimedJobs = 6
	// aimSpread is the time over which a burst's releases are spread, so that a fault meets each step.
	aimSpread = 4 * time.Millisecond
	// aimTimeout ends a burst's wait for a release, if there is none to make.
	aimTimeout = 100 * time.Millisecond
)

// waitWorkloads returns a workload for each style of waiting.
func (c *Crew) waitWorkloads() (all []workload) {
	for _, s := range c.usableWaitStyles() {
		all = append(all, workload{s.name, s.perSecond, func(j *job) {
			q := j.newWaiting(s, j.chance(50))
			q.run(q.shortly)
		}})
	}
	return all
}

// startStandingWaiters starts the jobs whose waiters are blocked long before a fault. The release
// comes either as the fault begins, or after the recovery, when the context ends.
func (p *Paced) startStandingWaiters(ctx context.Context) {
	for _, s := range p.crew.usableWaitStyles() {
		start := func(due func() <-chan struct{}) {
			p.start(workload{name: s.name, run: func(j *job) {
				j.sleep(0, time.Second) // spreads the connections and first rounds
				j.newWaiting(s, true).run(due)
			}})
		}
		for range aimedJobs {
			start(func() <-chan struct{} { return p.nextBurst(waitedTTL) })
		}
		for range p.crew.Proxies {
			start(ctx.Done)
		}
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

// releaseToWaiters makes the holders release their locks, and returns when the first has its reply.
func (p *Paced) releaseToWaiters() {
	p.mu.Lock()
	close(p.burst)
	p.burst = make(chan struct{})
	p.mu.Unlock()
	select {
	case <-p.releases:
	case <-time.After(aimTimeout):
	}
}

// released tells a waiting burst that a release has ended.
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
