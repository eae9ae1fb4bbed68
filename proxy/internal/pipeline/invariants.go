package pipeline

import (
	"iter"
	"slices"

	"redlock-proxy/internal/invariant"
)

// This file asserts the guarantees and the states that doc.go describes. It has no effect unless
// [invariant.Enabled]. It uses no mutex or atomic of its own, which would hide races from the detector.

// history is what has happened to a slot. It is recorded apart from the flags that it checks.
type history struct {
	started   bool // its job has been started, and has not been rewound since
	overtaken bool // the register has executed its job and a follower, which may complete first
	replied   bool // its whole reply has been added to the output
	ended     bool // its job has been settled or abandoned
}

// orderWindow is how many earlier slots are checked for key order. It keeps long pipelines linear.
const orderWindow = 64

// earlierOnKeys yields the earlier jobs that share a key with s, unless s runs ahead on that key. It
// does not use the links of the key order, which it checks. The mutex is held.
func (s *Slot) earlierOnKeys() iter.Seq[*Slot] {
	return func(yield func(*Slot) bool) {
		p := s.p
		if p.dead { // sequence numbers may have been reused
			return
		}
		for seq := max(p.head+orderWindow, s.seq) - orderWindow; seq < s.seq; seq++ {
			if earlier := *p.at(seq); s.sharesKeyWith(earlier) && !yield(earlier) {
				return
			}
		}
	}
}

// sharesKeyWith compares only the first keys, because a command may have thousands.
func (s *Slot) sharesKeyWith(earlier *Slot) bool {
	first := func(keys []slotKey) []slotKey { return keys[:min(len(keys), maxTentative)] }
	for _, key := range first(s.keys) {
		sameKey := func(other slotKey) bool { return other.hash == key.hash }
		if !s.tentativeKey(key.hash).ahead && slices.ContainsFunc(first(earlier.keys), sameKey) {
			return true
		}
	}
	return false
}

// assertMayStart is called when a job waits for no other. A restart is one that was deferred, or
// could have been. The mutex is held.
func (s *Slot) assertMayStart(restart bool) {
	for earlier := range s.earlierOnKeys() {
		invariant.Assert(earlier.history.started, "a job starts after the earlier jobs on its keys")
		if !earlier.undecided() || earlier.history.overtaken {
			continue
		}
		invariant.Assert(!restart, "a job restarts in order after the earlier jobs on its keys have completed")
		preventsRepetition := s.Role == Other && earlier.Role != Other
		invariant.Assert(!preventsRepetition, "a write starts after the earlier reads and acquires of its keys are decided")
	}
}

// noteExecuted records that the job of s has executed some followers. The mutex is held.
func (s *Slot) noteExecuted(followers []*Slot) {
	previous := s
	for _, f := range followers {
		previous.history.overtaken, previous = true, f
		if !f.history.started { // otherwise [Pipeline.abort] may be reading it
			f.history.started = true
		}
	}
}

// assertRestarts precedes a restart. The mutex is held.
func (s *Slot) assertRestarts() {
	invariant.Assert(!s.history.overtaken, "a job does not restart after its followers have been executed")
}

// assertCompletes precedes a completion. The mutex is held, unless the slot is uncommitted and has no job.
func (s *Slot) assertCompletes() {
	invariant.Assert(!s.ready, "a slot is not completed while it is ready")
	running := s.history.started && s.blockers == 0 && !s.starting
	invariant.Assert(s.job == nil || running, "only a running job completes its slot")
}

// assertReplies is called when the reply of the batch's slot at an index is added to the output. The
// caller holds the write lock.
func (s *Slot) assertReplies(index int) {
	isNext := s.seq == s.p.head+uint64(index) && !s.history.replied
	invariant.Assert(isNext, "replies are written in command order, and once")
	s.history.replied = !s.partial
}

// assertEnds precedes [Job.Settle] and [Job.Abandon].
func (s *Slot) assertEnds() {
	invariant.Assert(s.history.started && !s.history.ended, "a job is settled or abandoned only if it has started, and once")
	s.history.ended = true
}

// assertAnswered precedes the recycling of a committed slot.
func (s *Slot) assertAnswered() {
	invariant.Assert(s.history.replied, "a slot is recycled after its reply")
	invariant.Assert(s.job == nil || s.history.ended, "a job is settled before it is recycled")
}

// openJobs returns the slots in a range that a dead pipeline must abandon. Without assertions it
// returns nil. The mutex is held.
func (p *Pipeline) openJobs(from, to uint64) (open []*Slot) {
	for seq := from; invariant.Enabled && seq < to; seq++ {
		if s := *p.at(seq); !s.starting && s.history.started {
			open = append(open, s)
		}
	}
	return open
}

// openStarts is openJobs for the slots that are left to [Pipeline.endStart].
func openStarts(s *Slot, runnable []*Slot) []*Slot {
	if !invariant.Enabled {
		return nil
	}
	return slices.DeleteFunc(append([]*Slot{s}, runnable...), func(s *Slot) bool { return !s.history.started })
}

// assertAbandoned checks the result of openJobs or openStarts, when the pipeline has let go of the slots.
func assertAbandoned(open []*Slot) {
	for _, s := range open {
		invariant.Assert(s.history.ended, "a dead pipeline abandons every started job")
	}
}

// assertFinished is called when the reader has ended and no committed slot is left. The mutex is held.
func (p *Pipeline) assertFinished() {
	invariant.Assert(p.tail == p.committed, "the reader commits or withdraws every slot")
	invariant.Assert(p.dead || p.held == 0, "the memory of a slot is returned with its reply")
}
