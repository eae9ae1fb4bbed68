package pipeline

import (
	"slices"

	"redlock-proxy/internal/fault"
	"redlock-proxy/resp"
)

// A command that fails for lack of a quorum may have written to a minority of the masters. WAIT must
// not confirm that write. The failure counts until a lock command succeeds that arrived after the error
// was sent, so that it does not affect the next user of a pooled connection.

// ConfirmOnlyDecided makes the reply to WAIT 0 if the outcome of an earlier lock command is unknown.
// Earlier commands may still be running, so this is decided when the reply is written. The reader must
// call it before it commits the slot, whose reply must arrive in one piece.
func (s *Slot) ConfirmOnlyDecided() { s.confirms = true }

// replyAfter returns the completed slot's reply, given whether an earlier command is undecided.
func (s *Slot) replyAfter(undecided bool) []byte {
	if s.confirms && undecided && !s.Failed() {
		return resp.AppendInt(nil, 0)
	}
	return s.Reply
}

// noteOutcome follows the claim of each reply, and corrects that of WAIT. The caller holds the write lock.
func (p *Pipeline) noteOutcome(s *Slot) {
	switch {
	case s.lacksQuorum():
		p.mu.Lock()
		p.undecidedUntil = p.committed
		p.mu.Unlock()
	case p.undecidedUntil == 0:
	case s.confirms:
		s.Reply = s.replyAfter(true)
	case s.seq >= p.undecidedUntil && s.usesLocks() && !s.Failed():
		p.undecidedUntil = 0
	}
}

// lacksQuorum reports whether the masters have failed to decide the command, or one in its transaction.
func (s *Slot) lacksQuorum() bool {
	if s.Cause == fault.NoQuorum && s.Failed() {
		return true
	}
	return slices.ContainsFunc(s.Queued, func(q fault.Queued) bool { return q.Err.Cause == fault.NoQuorum })
}
