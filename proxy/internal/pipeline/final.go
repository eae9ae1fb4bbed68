package pipeline

import (
	"time"

	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// Some clients repeat every unanswered command after a disconnect, and a repeated DEL can free the
// next holder's lock. A killed pipeline therefore answers up to the last lock command that may have
// had an effect, with an error where it has no valid reply. It cannot do so if the socket is full.

// LingerTime is how long a connection that the server closes is still read: a command that crosses the
// end takes a round trip to come in.
const LingerTime = 200 * time.Millisecond

// errClosing is not NOQUORUM, because --noquorum-code can turn that into a request to repeat the command.
const errClosing = "ERR redlock-proxy is closing this connection; the outcome of the command is unknown"

// unanswered is what a dead pipeline knows about a slot.
type unanswered struct {
	slot       *Slot // nil if it is uncommitted
	hasReply   bool  // its reply is complete and needs no claim
	isPartial  bool  // its reply has begun, and will not be completed
	mayHaveRun bool  // it is a lock command, and repeating it could do harm
}

// listUnanswered describes the slots up to the last job. The caller holds the write lock and the mutex.
func (p *Pipeline) listUnanswered() (list []unanswered) {
	for seq := p.head; seq < p.committed; seq++ {
		list = append(list, (*p.at(seq)).describe())
	}
	for seq := p.committed; seq <= p.lastJob.Load(); seq++ {
		list = append(list, unanswered{mayHaveRun: true})
	}
	return list
}

// describe needs the mutex. It reads a slot's reply only if the command's owner has finished with it.
func (s *Slot) describe() unanswered {
	mayBeCached := s.p.feeds != nil // the invalidations that must precede a reply are gone
	complete := s.ready && !s.partial
	deliverable := complete && !mayBeCached && s.OnClaim == nil
	if s.job == nil {
		isPartial := s.cut && len(s.Reply) > 0 && !mayBeCached
		return unanswered{slot: s, hasReply: deliverable, isPartial: isPartial, mayHaveRun: complete && s.Term != nil}
	}
	// Such a read or acquire has no reply yet, because an earlier job could still rewind it.
	rewindable := complete && s.Role != Other && s.job.Idle()
	noEffect := rewindable || s.dropped || s.seq == s.p.waitedIdle || s.Role == Read
	return unanswered{slot: s, hasReply: deliverable && !noEffect && !s.job.Expires(), mayHaveRun: !noEffect && !s.Renews}
}

// needsAnswer is mayHaveRun, except for an acquire that [Job.Abandon] rolls back.
func (u *unanswered) needsAnswer() bool {
	rolledBack := u.slot != nil && u.slot.Role == Acquire && u.slot.MayHaveMigrated()
	return u.mayHaveRun && !rolledBack
}

// reply returns the slot's own reply or its beginning, if that may be written.
func (u *unanswered) reply(afterUndecided bool) ([]byte, bool) {
	if !u.hasReply && !u.isPartial {
		return nil, false
	}
	_, outlived := u.slot.outlivedTerm()
	return u.slot.replyAfter(afterUndecided), !outlived
}

// writeFinal writes the last replies without blocking, and reports whether there were any. The caller
// holds the write lock.
func (p *Pipeline) writeFinal(list []unanswered, midReply bool) bool {
	if len(list) == 0 {
		return false // the output buffer and the socket may be in use
	}
	last := len(list) - 1
	for last >= 0 && !list[last].needsAnswer() {
		last--
	}
	defer p.out.Reset()
	aligned := true // a slot without a job can stand for several replies, so only errors may follow its error
	undecided := p.undecidedUntil != 0
	for i, u := range list {
		reply, valid := u.reply(undecided)
		fits := p.out.Len()+len(reply) <= MaxWrite
		if valid && fits && aligned {
			if p.out.Add(reply); u.isPartial {
				break
			}
			undecided = undecided || u.slot.lacksQuorum()
			continue
		}
		if i > last || i == 0 && midReply {
			break
		}
		p.out.Append(func(buf []byte) []byte { return resp.AppendError(buf, errClosing) })
		undecided = true
		aligned = aligned && u.slot != nil && u.slot.job != nil
	}
	return p.out.Try() == nil && p.out.Written() > 0
}

// closeAfterFinal is Close, except that it lets the final replies arrive: a close with unread input
// resets the connection.
func (p *Pipeline) closeAfterFinal() {
	p.Drain()
	if half, ok := wire.Unguarded(p.conn).(wire.HalfCloser); ok {
		_ = half.CloseWrite() // the close follows anyway
	}
	_ = p.conn.SetReadDeadline(time.Now())
	time.AfterFunc(LingerTime, func() { _ = p.conn.Close() })
}
