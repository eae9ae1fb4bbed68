package masters

import (
	"slices"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

const (
	latencyPeriods = 5
	latencyPeriod  = time.Second      // at least
	latencyLife    = 15 * time.Second // of a measurement without new samples
)

// latency measures a master's batches from sending to reply, so queueing in the proxy does not
// count. It sends no writes of its own, because each would delay clients by an fsync.
type latency struct {
	writes peaks
	all    peaks // includes probes, which show distance and other proxies' writes
}

// observe adds a batch, less the time that its size explains.
func (l *latency) observe(calls []*redlock.Call, answers []redlock.Answer, sent, received time.Duration) {
	took := received - sent
	took = max(took-time.Duration(len(calls))*callCost, min(took, time.Millisecond))
	l.all.add(sent, received, took)
	for i := range answers {
		a, step := &answers[i], calls[i].Step
		timedOut := a.Status == redlock.Lost && took > dial.AnswerTimeout
		if timedOut || isAppliedWrite(a, step) {
			l.writes.add(sent, received, took)
			return
		}
	}
}

// isAppliedWrite reports whether a call has written to the master. step is nil for a string lock.
// A register's Read can count as applied too, but writes nothing.
func isAppliedWrite(a *redlock.Answer, step *acceptor.Step) bool {
	return a.Applied && (step == nil || step.Kind != acceptor.Read)
}

// sustained returns how long writes keep taking, or 0 if that is unknown.
func (l *latency) sustained(now time.Duration) time.Duration {
	return max(l.writes.sustained(now), l.all.sustained(now))
}

// perTrip returns what a lease must allow for each round trip. Leases cover fast masters anyway.
func (l *latency) perTrip(now time.Duration) time.Duration {
	return l.all.typical(now).Truncate(50 * time.Millisecond)
}

// peaks keeps the slowest batch of each recent period. A period lasts until its slowest batch is
// answered, so one stall affects one period.
type peaks struct {
	slowest   [latencyPeriods]time.Duration // the current period first
	periods   int
	end, last time.Duration // Clock times: of the current period, and of the last sample
}

func (p *peaks) add(sent, received, took time.Duration) {
	if received-p.last > latencyLife {
		*p = peaks{}
	}
	if p.last = received; sent >= p.end {
		copy(p.slowest[1:], p.slowest[:])
		p.slowest[0] = 0
		p.periods = min(p.periods+1, latencyPeriods)
		p.end = sent + latencyPeriod
	}
	if took > p.slowest[0] {
		p.slowest[0], p.end = took, max(p.end, received)
	}
}

// typical returns the median period's peak.
func (p *peaks) typical(now time.Duration) time.Duration { return p.reachedBy(p.periods/2+1, now) }

// sustained allows for one faster period, because the current one is incomplete.
func (p *peaks) sustained(now time.Duration) time.Duration {
	return p.reachedBy(latencyPeriods-1, now)
}

// reachedBy returns the latency that n periods have reached, or 0 without fresh samples.
func (p *peaks) reachedBy(n int, now time.Duration) time.Duration {
	if now-p.last > latencyLife {
		return 0
	}
	sorted := p.slowest
	slices.Sort(sorted[:])
	return sorted[latencyPeriods-n]
}

func (u *upstream) sustainedLatency() time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.latency.sustained(u.clock.Now())
}

// perTrip is [latency.perTrip] for the slowest master that votes.
func (d *database) perTrip() (slowest time.Duration) {
	if d.reconciler == nil {
		return 0
	}
	for _, u := range d.reconciler.ups {
		if state := u.snapshot(); state.votes {
			slowest = max(slowest, state.latency)
		}
	}
	return slowest
}
