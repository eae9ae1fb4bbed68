package exec

import (
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock"
)

// This file implements [pipeline.Ordering].

func (j *job) Ops() int { return len(j.ops) }

func (j *job) InRegister() bool { return j.state == proposing || j.state == inspecting }

func (j *job) Waiting() bool {
	for i := range j.ops {
		if j.ops[i].Waiting() {
			return true
		}
	}
	return j.unsent
}

func (j *job) Join(earlier pipeline.Job, op int) bool {
	e := earlier.(*job)
	return !j.InRegister() && !e.unsent && j.q.Join(&j.ops[0], &e.ops[op], j.deadline)
}

func (j *job) Order(op int) {
	if !j.InRegister() {
		j.ops[op].Ordered = true
	}
}

func (j *job) Follow(op int) { j.ops[op].Follow() }

func (j *job) Defer() {
	j.pending.Add(1)
	j.resetDeadline()
}

// Unblock gives the job a full op timeout if the earlier one got an answer from the masters.
// A long pipeline on one key then times out only if they stop answering.
func (j *job) Unblock(earlier pipeline.Job, completed bool) {
	e := earlier.(*job)
	if completed && e.stored != nil && j.state == voting && j.isOneStep() {
		j.frozen = j.frozen || e.stored.Stored(j.ops[0].Swap.Key)
	}
	switch {
	case j.deadline == 0:
	case completed && e.reachedQuorum():
		j.resetDeadline()
	default:
		j.deadline = max(j.deadline, e.deadline)
	}
}

func (j *job) Shares() bool { return j.isOneStep() }

func (j *job) Idle() bool {
	return j.state == voting && !j.failed() && !j.Changed() && len(j.cmd.Publications()) == 0
}

// Rewind also forbids the job its own wait for a padding: the earlier acquire has waited for it.
func (j *job) Rewind() {
	j.settleOps() // without a grant, it cannot be late
	j.outs[0], j.waits, j.published = redlock.Outcome{}, maxWaits, false
	j.Order(0)
	j.pending.Store(1)
	j.Defer()
}

// reachedQuorum reports whether the masters answered a completed job, on either engine.
func (j *job) reachedQuorum() bool {
	if len(j.outs) > 0 {
		return j.outs[0].Err == nil
	}
	return j.group != nil && j.group.err == nil
}
