package exec

import "redlock-proxy/proxy/internal/pipeline"

// This file implements [pipeline.Ordering].

func (j *job) Ops() int { return len(j.ops) }

func (j *job) InRegister() bool { return j.state == proposing || j.state == inspecting }

func (j *job) Waiting() bool {
	for i := range j.ops {
		if j.ops[i].Waiting() {
			return true
		}
	}
	return false
}

func (j *job) Join(earlier pipeline.Job, op int) bool {
	return !j.InRegister() && j.q.Join(&j.ops[0], &earlier.(*job).ops[op], j.deadline)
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
	switch e := earlier.(*job); {
	case j.deadline == 0:
	case completed && e.reachedQuorum():
		j.resetDeadline()
	default:
		j.deadline = max(j.deadline, e.deadline)
	}
}

// reachedQuorum reports whether the masters answered a completed job, on either engine.
func (j *job) reachedQuorum() bool {
	if len(j.outs) > 0 {
		return j.outs[0].Err == nil
	}
	return j.group != nil && j.group.err == nil
}
