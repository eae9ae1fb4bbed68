package pipeline

// Role says whether a job may start while earlier reads and acquires of its key are undecided.
// Those may have to be repeated, which is impossible once a write has followed them.
type Role uint8

// The roles.
const (
	Other   Role = iota // waits, because it writes, or has several keys or rounds
	Acquire             // waits for reads that are not speculative, and can be rewound if it is denied
	Read                // starts, and can be rewound
)

// Speculative reports whether the job is a read that started before an earlier acquire of its
// key was decided. Only the running job may call it.
func (s *Slot) Speculative() bool { return s.speculative }

// HoldLater makes further jobs on the slot's keys wait for it. It reports whether one has already
// started, or has joined it.
func (s *Slot) HoldLater() (followed bool) {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	s.barrier = true
	return s.followed
}

// The mutex is held in all functions below.

func (s *Slot) undecided() bool { return !s.ready && !s.taken }

// isRedlockRead reports whether the job is a read that has not been rerouted to the register.
func (s *Slot) isRedlockRead() bool { return s.Role == Read && !s.requeued }

// startAfter records that s need not wait for the outcome of operation op of an earlier slot.
func (s *Slot) startAfter(earlier *Slot, op int) {
	if op < earlier.ops() {
		earlier.followed = true
		earlier.job.Follow(op)
	}
	if !s.isRedlockRead() {
		return
	}
	// The read may follow an undecided acquire directly, or through other reads.
	if earlier.speculative || earlier.Role == Acquire && earlier.undecided() {
		s.speculative = true
	}
}

// needsOutcomeOf reports whether starting s could keep an earlier job from being repeated. Acquires
// do not wait for speculative reads, or pollers that share a connection would take a round each.
func (s *Slot) needsOutcomeOf(earlier *Slot) bool {
	if s.Role == Other || s.requeued {
		return earlier.Role != Other
	}
	return s.Role == Acquire && earlier.Role == Read && !earlier.speculative
}

// awaitUndecided makes an unblocked job wait for the earlier outcomes that it needs. Jobs complete
// in any order, so its direct predecessor is not enough.
func (s *Slot) awaitUndecided() {
	if s.blockers > 0 || s.launched {
		return
	}
	if s.isRedlockRead() {
		return // it needs no outcome, because it can be rewound
	}
	for _, key := range s.keys {
		if earlier := s.undecidedBefore(key); earlier != nil && s.needsOutcomeOf(earlier) {
			s.waitFor(earlier, 0)
		}
	}
}

// undecidedBefore returns the last undecided read or acquire of a key before s, or nil.
func (s *Slot) undecidedBefore(key slotKey) *Slot {
	for seq := key.previous; seq >= s.p.head && !s.p.dead; { // a dead pipeline reuses sequence numbers
		earlier := *s.p.at(seq)
		switch {
		case earlier.Role != Other && earlier.undecided():
			return earlier
		case earlier.Role == Other, earlier.requeued:
			return nil // it has waited for all reads and acquires before it
		case earlier.Role == Acquire && s.Role == Acquire && !s.requeued:
			return nil // it has waited for the same reads that s needs
		}
		seq = earlier.previousOn(key.hash)
	}
	return nil
}
