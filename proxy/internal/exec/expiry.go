package exec

import (
	"bytes"
	"time"

	"redlock-proxy/redlock"
)

// The masters keep a lock slightly longer than its TTL, to allow for delay and clock drift.
// Clients must not see that padding. An acquire that meets it waits and retries, so "sleep
// for the TTL, then try again" works as on Redis. A holder that meets it finds no lock.

// probe determines whether only padding is left of a lock.
type probe struct {
	swap    redlock.Swap    // the command's own
	holder  bool            // the command presents the lock's token; otherwise it is an acquire
	denial  redlock.Outcome // of the acquire
	sent    time.Time       // when the last read started
	padding int64           // the most that can be left, in milliseconds
	waits   int
}

// maxWaits bounds the waits for an expiry. More than one is needed if the masters' clocks
// are slow. A lock that outlasts them all is being extended.
const maxWaits = 5

// probeIfExpired makes the job start with a read if it presents the token of an expired
// grant. The lock may have been extended or acquired again since; then it outlasts the padding.
func (j *job) probeIfExpired() {
	swap := &j.ops[0].Swap
	if len(j.ops) != 1 || len(swap.And) > 0 || !swap.HasToken || swap.Absent.Effect != redlock.Keep {
		return
	}
	if left, ttl, known := j.engine.Journal.Lease(j.cmd.DB, swap.Key, swap.Token); known && left <= 0 {
		j.state, j.probe = probing, &probe{swap: *swap, holder: true, padding: j.q.Grace(ttl) + left.Milliseconds()}
		*swap = redlock.Swap{Key: swap.Key}
	}
}

// probeIfDenied reads the TTL of the lock that denied an acquire, unless that lock is known
// to be live. It reports whether it does.
func (j *job) probeIfDenied() bool {
	if j.probe != nil || len(j.ops) != 1 {
		return false
	}
	swap, out := &j.ops[0].Swap, &j.outs[0]
	if out.Applied || out.Case != redlock.CaseOther || out.Err != nil || out.State.TTL > j.q.Grace(redlock.Forever) || !swap.IsAcquire() {
		return false
	}
	if left, known := j.engine.Journal.Left(j.cmd.DB, swap.Key, out.State.Value); known && left > 0 || !j.slot.TryBarrier() {
		return false
	}
	j.probe = &probe{swap: *swap, denial: *out, padding: j.q.Grace(redlock.Forever)}
	j.readTTL()
	return true
}

func (j *job) readTTL() {
	j.deadline, j.probe.sent = 0, time.Now()
	j.run(probing, &redlock.Swap{Key: j.probe.swap.Key})
}

// probed continues with the result of the read.
func (j *job) probed() {
	p, seen, next := j.probe, &j.outs[0], confirming
	if j.lease != nil {
		next = renewing
	}
	left := seen.State.Longest
	expired := seen.Err == nil && 0 < left && left <= p.padding
	switch {
	case p.holder && expired && bytes.Equal(seen.State.Value, p.swap.Token):
		j.state, j.ops[0].Swap, j.ops[0].Outcome = next, p.swap, redlock.Outcome{Case: redlock.CaseAbsent}
		j.step()
	case p.holder, seen.Err == nil && seen.Case == redlock.CaseAbsent:
		j.deadline = 0
		j.run(next, &p.swap)
	case expired && bytes.Equal(seen.State.Value, p.denial.State.Value) && p.waits < maxWaits:
		p.waits++
		if j.slot.Pause(time.Duration(left+1)*time.Millisecond, j.readTTL, j.deny) == nil {
			j.deny()
		}
	default:
		if ttl := seen.State.TTL; seen.Err == nil && ttl != 1 {
			if ttl == redlock.NoTTL {
				ttl = redlock.Forever
			}
			j.engine.Journal.NoteEnd(j.cmd.DB, p.swap.Key, seen.State.Value, p.sent, ttl)
		}
		j.deny()
	}
}

// deny completes an acquire with its original reply, unless it may queue.
func (j *job) deny() {
	j.state, j.ops[0].Swap, j.outs[0] = confirming, j.probe.swap, j.probe.denial
	if !j.requeue() {
		j.slot.Complete()
	}
}

// awaitKeyExpiry repeats a proposal once the padding that obstructed it has expired. It
// reports whether the job has paused.
func (j *job) awaitKeyExpiry() bool {
	g := j.group
	if g.ran.Over == 0 || g.waits >= maxWaits {
		return false
	}
	g.waits++
	return j.slot.Pause(time.Duration(g.ran.Over+1)*time.Millisecond,
		func() { j.restart(j.propose) },
		func() { g.waits = maxWaits; j.proposed() }) != nil
}
