package register

import (
	"slices"
	"time"

	"redlock-proxy/redlock/register/acceptor"
)

// This file has the second phase of a turn, which stores what its operations have written.

// ran continues after the operations have made next of st, or nil if they did not write.
func (t *turn) ran(rd *round, st *state, a *attempt, next *state) func() {
	switch awaiting := slices.IndexFunc(a.results, func(r Result) bool { return r.Awaits != nil }); {
	case len(a.needs) > 0:
		return t.widen(rd, a.needs)
	case awaiting >= 0:
		resume := t.runDetached(rd, st)
		return func() { a.results[awaiting].Awaits(resume) }
	case next == nil && rd.step.Kind == acceptor.Read && t.onlyPeeks():
		return t.end(a, nil)
	case next == nil && rd.ahead && t.isPoll():
		return t.read
	case next == nil && rd.ahead:
		return t.prepare // it may have changed since
	case next == nil && !t.mustProposeUnchanged(st):
		return t.settle(rd, a, st)
	case next == nil:
		return t.propose(rd, a, st)
	case rd.step.Kind == acceptor.Read, rd.isOld() && !t.reserves(rd, next): // see attempt.followed
		return t.prepare
	case !t.mayWrite(len(next.value)):
		return t.awaitRoom(len(next.value))
	}
	a.ballot = rd.step.Ballot
	a.followed = rd.step.Ballot
	a.value = next
	t.tried = append(t.tried, a)
	t.bound = len(t.ops)
	a.unchosen = t.r.Clock.Now()
	next.header = next.after(a.ballot)
	next.stored = next.store(next.value)
	send := t.propose(rd, a, next)
	if t.reserves(rd, next) {
		t.round.reserve()
		a.followed = t.round.step.Next
	}
	return send
}

// mustProposeUnchanged reports whether the turn has to propose st although its operations wrote nothing.
func (t *turn) mustProposeUnchanged(st *state) bool {
	if !st.chosen {
		return true // a reply may only show a value that a quorum has accepted
	}
	if len(t.tried) > 0 {
		return true // an earlier attempt must not take effect later
	}
	// A repair sends the value, if there is one, to the masters that have missed it.
	return t.heals && st.ballot != acceptor.Ballot{}
}

// reserves reports whether the Accept of next should promise the next ballot.
func (t *turn) reserves(rd *round, next *state) bool {
	if rd.seen.undecided() || len(rd.seen.Foreign) > 0 {
		return false // the next turn must see that again
	}
	return len(next.value) > 0 || !t.r.lingers(next) // else the same ballot is needed to shorten that
}

// propose asks all masters to accept a value with the ballot that a quorum has promised.
func (t *turn) propose(rd *round, a *attempt, st *state) func() {
	age := max(t.r.Clock.Now()-st.birth, 0)
	locks := rd.recordHorizon(st, age)
	next := newRound(t, rd.poll, acceptor.Step{
		Kind: acceptor.Accept, Ballot: rd.step.Ballot, Value: st.stored, Age: age, Locks: t.watermark(a, st, age), Life: t.r.lifeOf(locks), Ahead: rd.ahead,
		Keys: t.r.freezeSteps(st, age), Freezes: t.freezes || len(st.freezes) > 0, Carry: st.inheritance,
	})
	if t.freezes {
		next.keys, next.frozenAt = rd.keys, rd.frozenAt
	}
	next.promised = rd.count().places
	next.attempt = a
	next.value = st
	next.ahead = rd.ahead
	t.proposed, t.usedKept = t.proposed || !rd.ahead, t.usedKept || rd.ahead
	if !rd.ahead && next.began > rd.began+t.r.times.Stalled() && t.freezes {
		// After a slow Prepare the Accept gets its own timeout. As with a kept promise, only a
		// master that still has the promise may then accept.
		next.step.Ahead = !t.r.Off.Promised
		t.until.Store(int64(min(next.began+t.r.OpTimeout, rd.began+min(t.r.times.Command(), t.r.OpTimeout+t.r.times.LateAccept()))))
	}
	if t.heals && next.began > rd.began+t.r.times.CutShort() {
		// The same holds for a repair with any timeout, because no client waits for it.
		next.step.Ahead = !t.r.Off.Promised
		t.until.Store(int64(min(next.began, rd.began+t.r.times.LateAccept()) + t.r.OpTimeout))
	}
	next.deadline = min(t.ops[max(a.first, t.told)].due, time.Duration(t.until.Load()))
	return t.ask(next)
}

// accepted ends with an attempt that a quorum has accepted, even if it is late. Its
// TTLs are restarted once, if there is time: only the caller can give them a larger allowance.
func (t *turn) accepted(rd *round) func() {
	now := t.r.Clock.Now()
	t.r.writes.Observe(rd.began, now)
	if t.restartsTTLs(rd.attempt, now) {
		t.round = nil
		return t.prepare
	}
	if rd.next != nil {
		t.r.keepPromise(rd, rd.next, rd.step.Next, rd.step.Ballot, rd.value)
	}
	return t.end(rd.attempt, nil)
}

// restartsTTLs reports whether the turn prepares again to restart the TTLs of an accepted attempt.
func (t *turn) restartsTTLs(a *attempt, now time.Duration) bool {
	if !t.late(a) {
		return false
	}
	if a.restarted || t.callerRenews(a) {
		return false // the TTLs are left to the caller
	}
	hasTimeForRestart := now+t.r.OpTimeout < t.ops[t.told].due
	return hasTimeForRestart
}
