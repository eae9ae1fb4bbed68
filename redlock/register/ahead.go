package register

import (
	"slices"

	"redlock-proxy/redlock/register/acceptor"
)

// Whoever has changed a group often does so again at once: a lock is released, a counter
// counts on. So masters that accept a value promise the next ballot with it, and the next
// turn has only one round to go. If another proxy was quicker, masters do not accept what
// that turn proposes: they take it for a Prepare of the ballot that comes next.

// reserve has masters promise the next ballot with an Accept that is about to be sent.
func (rd *round) reserve() {
	rd.next = rd.poll.Next()
	rd.step.Next, rd.step.Hold = rd.t.r.ballot(rd.step.Ballot), rd.t.r.hold()
}

// prepared is the round that has the next ballot promised, as if that had been a Prepare.
func (rd *round) prepared() *round {
	next := &round{
		t: rd.t, poll: rd.next, need: rd.need, began: rd.began, replies: slices.Clone(rd.replies),
		step: acceptor.Step{Kind: acceptor.Prepare, Ballot: rd.step.Next},
		keys: rd.keys, frozenAt: rd.frozenAt, waited: true,
	}
	shown := acceptor.Answer{Held: acceptor.Ours, Done: true, Record: acceptor.Record{Promised: rd.step.Next, Accepted: rd.step.Ballot, Value: rd.step.Value}}
	for i := range next.replies {
		switch a := &next.replies[i]; {
		case a.Step == nil:
		case a.Step.Done:
			a.Step, a.at = &shown, rd.value.birth
		case a.Step.Instead:
			promised := *a.Step
			promised.Done = true
			a.Step = &promised
		}
	}
	return next
}

// keepPromise notes what a quorum has promised with the value it has accepted.
func (r *Register) keepPromise(rd *round) {
	ahead := rd.prepared()
	if ahead.ahead = true; r.Clock.Now() > rd.frozenAt+freezeTrust {
		ahead.keys = nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ahead[string(rd.t.group)] = ahead
	r.startTicking()
}

// IsAhead reports whether a group was changed a moment ago, so that one round is enough to
// change it again.
func (r *Register) IsAhead(group []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	rd := r.ahead[string(group)]
	return rd != nil && r.lasts(rd)
}

// takeAhead lets a turn begin with what was promised for it, unless it only reads. r.mu is
// locked.
func (r *Register) takeAhead(t *turn) {
	if t.onlyReads() {
		return
	}
	rd := r.ahead[string(t.group)]
	delete(r.ahead, string(t.group))
	if rd != nil && r.lasts(rd) && !t.ops[0].isAlone() && rd.covers(t) {
		rd.t, t.round = t, rd
		t.until.Store(int64(rd.began + r.OpTimeout))
	}
}

// lasts reports whether there is time enough to make use of a promise.
func (r *Register) lasts(rd *round) bool { return r.Clock.Now() < rd.began+r.OpTimeout/2 }

// forgetAhead drops promises that nobody has made use of. r.mu is locked.
func (r *Register) forgetAhead() {
	for group, rd := range r.ahead {
		if !r.lasts(rd) {
			delete(r.ahead, group)
		}
	}
}

// isPrepared goes on from what was promised ahead, if anything was.
func (t *turn) isPrepared() bool {
	t.mu.Lock()
	if t.round == nil {
		t.mu.Unlock()
		return false
	}
	next := t.decide(t.round)
	t.mu.Unlock()
	next()
	return true
}
