package exec

import (
	"slices"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
)

// The keys that a script builds are tentative: the job may run ahead of earlier jobs on them, as long as
// it does not use them. It can come to use one in three ways, each of which is checked before it has
// an effect: in a further swap, as the list for a signal, or in the register ([keystore.Task.TooEarly]).

// declareLater declares the keys that the command may use after its first step.
func (j *job) declareLater(current stage.Stage) {
	if current != stage.Unified { // the fallbacks of format3.go do not check their keys
		j.cmd.VisitLater(j.declare, j.declare)
		return
	}
	j.cmd.VisitLater(j.declare, func(key []byte) { j.slot.AddTentativeKey(j.cmd.DB, key) })
}

// declareAfterVote is declareLater for a job that has declared the keys of its first swap.
func (j *job) declareAfterVote() {
	voted := j.slot.KeyCount()
	for _, list := range j.cmd.Signals() { // never tentative, because the first swap may already cause a signal
		j.declare(list)
	}
	j.declareLater(j.stage)
	j.slot.MarkOptionalFrom(voted)
}

func (j *job) runsAheadOn(key []byte) bool { return j.slot.RunsAheadOn(j.cmd.DB, key) }

// isTooEarly reports whether a swap has a key on which the job runs ahead.
func (j *job) isTooEarly(swap *redlock.Swap) bool {
	if !j.slot.RunsAhead() {
		return false
	}
	for k := range swap.Keys() {
		if j.runsAheadOn(swap.Part(k).Key) {
			return true
		}
	}
	return false
}

// foundSignalTooEarly reports whether a script that has only read so far is about to signal a list
// on which it runs ahead. The register can order that push, because it is an ordinary write there.
func (j *job) foundSignalTooEarly() bool {
	return j.slot.RunsAhead() && !j.Changed() && slices.ContainsFunc(j.cmd.Signals(), j.runsAheadOn)
}

// restartInOrder is restart for an operation that may use all of the job's keys.
func (j *job) restartInOrder(start func()) {
	j.prepareDeferredRestart()
	j.slot.RestartInOrder(start)
}

// voteInOrder runs a script's next swap after the earlier jobs on its keys. None of them may execute
// the job as a follower meanwhile, because its operation still has the previous swap.
func (j *job) voteInOrder(next redlock.Swap) {
	j.midway = true
	j.restartInOrder(func() {
		j.midway = false
		j.Order(0)
		j.startSwap(voting, &next)
	})
}
