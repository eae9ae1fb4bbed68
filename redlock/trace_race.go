package redlock

// Deletes through several proxies can share the copies of a grant. Its traces decide between them:
//
//   - A delete that has removed a quorum of copies has won. That is the ordinary release.
//   - One that has removed fewer, but may be the winner, asks the masters that had no copy. Each
//     returns a rival's trace, or writes one for the asker.
//   - A deleter answers 1 only if a quorum of traces names it, and 0 if a rival has a quorum.
//   - It gives way if it cannot have a quorum and sees a rival of a higher rank. It hands its traces
//     to that rival, and answers 0.
//   - Otherwise it asks again, and fails when its time is over.
//
// A deleter that may have a quorum never gives way, and only original traces prove that a rival has
// won. So the last deleter to leave has won, or fails. model/trace.pml checks these rules.

// standing is what the traces say about a delete.
type standing uint8

const (
	alone   standing = iota // it has met no rival that leaves traces, so the copies decide
	leads                   // it has won against a rival
	loses                   // a rival has won, or the delete must give way
	mustAsk                 // it must ask again
)

// traceTally is the count of a round's traces.
type traceTally struct {
	mine     int // voting masters whose trace names this deleter
	possible int // masters whose trace does so or may do so, with or without a vote
	removed  int // masters on which it has removed the copy
	unheard  int
	rivalled bool
	beaten   bool    // a rival has won
	heir     Deleter // the highest rival that has removed a copy
}

func (r *round) countTraces() (c traceTally) {
	for i := range r.votes {
		a, trace := &r.votes[i], r.traceAt(i)
		earlierTryMayHaveRun := r.retried && a.Status != Answered
		switch {
		case r.isUnheard(i) || earlierTryMayHaveRun:
			c.unheard++
			c.possible++
		case a.Status != Answered && r.tracing.taken.Has(i):
			c.possible++ // a rival may count that trace towards this deleter's quorum
		case trace.By() == 0:
		case trace.By() == r.tracing.Deleter:
			c.addOwn(trace.Kind(), a.Votes)
		default:
			c.addRival(trace)
			c.beaten = c.beaten || r.provesWin(trace)
		}
	}
	return c
}

func (c *traceTally) addOwn(kind TraceKind, votes bool) {
	c.possible++
	if votes {
		c.mine++
	}
	if kind == TraceRemoved || kind == TraceWon {
		c.removed++
	}
	c.rivalled = c.rivalled || !kind.isOriginal()
}

func (c *traceTally) addRival(trace Trace) {
	c.rivalled = true
	if trace.Kind() == TraceRemoved {
		c.heir = max(c.heir, trace.By())
	}
}

// provesWin reports whether the votes show that the deleter of a trace has won.
func (r *round) provesWin(trace Trace) bool {
	reachedFirst := r.countVotes(func(i int) bool {
		other := r.traceAt(i)
		isOriginal := other.Kind().isOriginal() || r.o.q.off.Original
		return r.isVoter(i) && other.By() == trace.By() && isOriginal
	})
	return trace.Kind() == TraceWon || reachedFirst >= r.voters.Need()
}

// standing is alone for a round that leaves no traces.
func (r *round) standing() standing {
	if !r.isTraced() {
		return alone
	}
	c, need, off := r.countTraces(), r.voters.Need(), &r.o.q.off
	hasQuorum := c.mine >= need || off.Majority
	mayHaveQuorum := c.possible >= need && !off.Stays
	switch {
	case r.tracing.led: // a repetition no longer shows the rival
		return leads
	case c.beaten && !off.Beaten, r.o.conceded:
		return loses
	case r.needsUnaskedTraces(&c) && !off.Asked:
		return mustAsk
	case c.mine >= need && c.removed > 0 && r.isSkippedByCopies():
		return leads
	case !c.rivalled && !off.Fallback:
		return alone
	case hasQuorum && r.countVotes(r.mayHaveTracedCopy) < need && !off.Fallback:
		return alone // a proxy of release 0.12.0 has removed copies without a trace
	case hasQuorum && c.removed > 0:
		return leads
	case c.removed+c.unheard == 0:
		return loses // it has removed no copy
	case !mayHaveQuorum && c.heir > r.tracing.Deleter:
		return loses
	}
	return mustAsk
}

// needsUnaskedTraces reports whether the reply may depend on masters that had no copy at the first try.
func (r *round) needsUnaskedTraces(c *traceTally) bool {
	if min(c.mine, c.removed) >= r.voters.Need() || r.countVotes(r.isUnasked) == 0 {
		return false
	}
	// A release whose target was read answers 1 for a copy that a silent master may have had.
	countsSilentCopy := !r.followsAcquire() && r.countVotes(r.isVoter) < len(r.votes)
	return c.removed > 0 || countsSilentCopy
}

// isUnasked reports whether master i had no copy, and has not been asked for its trace.
func (r *round) isUnasked(i int) bool {
	if !r.isVoter(i) || r.votes[i].Applied || r.calls[i].TraceOp != LeaveTrace {
		return false
	}
	return !r.sawTarget(i, r.table.TracedKey())
}

// askForTrace prepares the call to master i for being sent again, which discards its answer.
func (r *round) askForTrace(i int) {
	if r.traceAt(i).By() == r.tracing.Deleter {
		r.tracing.taken.Set(i)
	}
	r.calls[i].TraceOp = AskTrace
}

// mayHaveTracedCopy reports whether master i may have lost a copy to a delete that leaves traces.
func (r *round) mayHaveTracedCopy(i int) bool {
	kind := r.traceAt(i).Kind()
	return !r.isVoter(i) || kind != TracePassed && kind != TraceLent
}

// lacksOwnTrace reports whether master i has answered a traced round, and is not taken by its deleter.
func (r *round) lacksOwnTrace(i int) bool {
	return r.isTraced() && r.votes[i].Status == Answered && r.traceAt(i).By() != r.tracing.Deleter
}

// decidesByTraces handles a delete whose grant is gone. It reports false if the copies decide the reply.
func (r *round) decidesByTraces(t *tally, result ruling, over bool, do *actions) bool {
	if !r.isTraced() || result != applied && result != denied {
		return false
	}
	s := r.standing()
	switch {
	case s == alone && result == denied:
		return false
	case s == mustAsk, s == alone && r.countTraces().mine < t.need:
		if !r.asksAgain(t, over, do) {
			r.close(do)
			r.o.fail(r, r.noQuorum(t), do)
		}
		return true
	case s == loses:
		return r.lose(t, result, do)
	case s == leads && t.several && r.finishSeveral(t, over, do):
		return true
	}
	return r.win(s, t, result, do)
}

// win reports whether it has ended the operation. Otherwise the count of the copies gives the same reply.
func (r *round) win(s standing, t *tally, result ruling, do *actions) bool {
	r.tracing.won, r.tracing.led = true, s == leads
	r.confirmTraces(do)
	succeedsByCopies := result == applied && !r.retried
	if s == alone || succeedsByCopies || r.tokenExpired(t) {
		return false
	}
	r.close(do)
	r.o.finish(r.deleted(), do)
	return true
}

// lose reports whether it has ended the operation. A denial by hint says what the key holds now.
func (r *round) lose(t *tally, result ruling, do *actions) bool {
	r.giveWay(do)
	if result == denied && r.followsAcquire() {
		return false
	}
	if t.several && !r.o.q.off.Conceded {
		return r.concede(t, result, do)
	}
	r.close(do)
	r.o.finish(Outcome{}, do)
	return true
}

// deleted is the outcome of a delete that has removed its grant.
func (r *round) deleted() Outcome {
	if r.o.look == nil {
		return r.released()
	}
	out := r.o.look.seen
	out.Applied = true
	return out
}

// asksAgain reports whether the round goes on, for pending votes or for the traces that rivals give up.
func (r *round) asksAgain(t *tally, over bool, do *actions) bool {
	q := r.o.q
	pause, hasAskedAll := q.times.Reread(), r.countVotes(r.isUnasked) == 0
	if hasAskedAll { // it waits for a rival, which may be far away
		pause = min(max((q.clock.Now()-r.started)/2, pause), q.times.Recheck(q.latency.Get()))
	}
	pendingVotesMaySuffice := t.pending > 0 && r.countTraces().mine+t.pending >= t.need
	switch {
	case over:
		return false
	case r.resending, hasAskedAll && pendingVotesMaySuffice:
		return true
	case r.hasTimeFor(pause):
	case !hasAskedAll:
		pause = 0 // it would fail without their traces
	default:
		return t.pending > 0
	}
	r.tracing.asked, r.resending = true, true
	r.o.repeats.Store(true)
	do.resend(r, pause)
	return true
}

// giveWay hands the round's traces to the highest rival. The operation must not count them afterwards.
func (r *round) giveWay(do *actions) {
	if !r.isTraced() || r.o.q.off.GiveWay {
		return
	}
	c, tracer := r.countTraces(), r.tracing.Tracer
	if tracer.Heir = c.heir; c.heir == 0 || c.beaten {
		return
	}
	mayBeOwn := func(i int) bool { return r.isUnheard(i) || r.traceAt(i).By() == tracer.Deleter }
	r.sendTrace(GiveTrace, tracer, mayBeOwn, do)
}
