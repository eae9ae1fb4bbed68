package exec

import (
	"errors"

	"redlock-proxy/internal/absence"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock"
)

// The quorum cannot resend an operation once a later one of its connection has followed it. It
// reports the operation as interrupted, and the pipeline repeats both in their order.

var errHungUp = errors.New("the vote was split and this connection closed before it was repeated; the lock was not acquired")

// repeatInterrupted repeats an acquire or a read whose outcome is an effect of pipelining, and
// reports whether the job goes on.
func (j *job) repeatInterrupted() bool {
	if !j.isSingleVote() {
		return false
	}
	if !j.interrupted() && !j.mayHaveReadSplit() {
		return false
	}
	j.limitRepeats()
	// A disconnect also interrupts an acquire, which must then stay undone.
	pipelined := j.slot.HoldLater() || j.slot.Role == pipeline.Read
	if !pipelined || !j.hasTimeToRepeat() || !j.slot.Repeat(0, j.repeatInTime, j.keepOutcome) {
		j.keepOutcome()
	}
	return true
}

func (j *job) interrupted() bool {
	return j.outs[0].Interrupted && (j.slot.Role == pipeline.Read || j.ops[0].Swap.IsAcquire())
}

// mayHaveReadSplit reports whether a speculative read has found no holder. There is one after any
// acquire, whether that is granted or denied.
func (j *job) mayHaveReadSplit() bool {
	return j.slot.Speculative() && (j.outs[0].Err != nil || j.outs[0].Case == redlock.CaseAbsent)
}

// limitRepeats notes the deadline of the job's first operation, which has finished.
func (j *job) limitRepeats() {
	if j.repeatBy == 0 {
		j.repeatBy = j.q.Now() - j.outs[0].Elapsed + j.engine.Times.Command()
	}
}

func (j *job) hasTimeToRepeat() bool {
	times := j.engine.Times
	end := max(j.repeatBy, absence.Resumed(j.absenceOrigin())+times.Command())
	return j.q.Now()+times.UndoReserve() < end
}

func (j *job) repeatInTime() {
	if !j.hasTimeToRepeat() {
		j.keepOutcome()
		return
	}
	swap := j.ops[0].Swap
	j.deadline = j.repeatBy
	j.run(j.state, &swap)
}

// keepOutcome replies without a repetition. Contenders that have all half-closed their connections
// leave the lock free, so they must not be told that it is held.
func (j *job) keepOutcome() {
	if out := &j.outs[0]; out.Interrupted && out.Err == nil && j.conn.pipe.State().Gone {
		*out = redlock.Outcome{Err: errHungUp, Interrupted: true}
	}
	j.voted()
}
