package register

import (
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/abstain"
)

// This file decides how long operations go on.

// patience is how long a turn goes on without a quorum that answers. A write outlasts a stall,
// because it may be a release.
func (t *turn) patience() time.Duration {
	times := t.r.times
	switch down, unknown := !t.r.quorum.ExpectsQuorum(), len(t.tried) > 0; {
	case down && unknown, !unknown && t.round.metFullMasters():
		return times.RegisterOutage()
	case down:
		return times.KnownOutage()
	case unknown, !t.onlyReads() && !t.heals && !t.r.Off.Retried:
		return redlock.MaxLife // until its operations are due
	}
	return times.Command()
}

// metFullMasters reports whether masters that are out of memory have left the round without a quorum.
func (rd *round) metFullMasters() bool {
	full := rd.countReplies(func(a *reply) bool { return a.ReasonKind == abstain.Full })
	return len(rd.replies)-full < rd.need
}

// readsInsteadOfFailing reports whether a turn tries a Read because the masters have no memory for its
// promise. That answers the release of an absent key, and anything else that writes nothing.
func (t *turn) readsInsteadOfFailing() bool {
	untried := !t.readWhenFull && len(t.tried) == 0
	return untried && !t.ops[0].isAlone() && t.round.metFullMasters()
}

// overdueAfterPause reports whether a write has become too old in a pause of the proxy's
// machine, which Clock does not count. Its client may have moved on: a release could then
// delete the next holder of a shared token.
func (t *turn) overdueAfterPause() bool {
	op := t.ops[t.told]
	paused := t.r.Paused() - op.paused
	overdue := paused > 0 && t.r.Clock.Now()+paused >= op.began+t.r.times.RegisterOutage()
	return overdue && !t.onlyReads() && !t.r.Off.Paused
}

// progressed notes that a quorum has answered for the group. Operations are due only when that
// has stopped, because a few turns of rivals on slow masters would use up their time.
func (t *turn) progressed(now time.Duration) {
	r := t.r
	if !t.mayPostpone() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.queue.progress = max(t.queue.progress, now)
	r.postpone(t.ops[t.told:], now)
}

// mayPostpone reports false if an upgrade waits for the turn to end.
func (t *turn) mayPostpone() bool { return t.freezes || t.r.Stage() == stage.Split }

// postpone counts the time of some operations from their group's progress. r.mu is locked.
func (r *Register) postpone(ops []*Op, progress time.Duration) {
	for _, op := range ops {
		if !op.heals && op.late == nil {
			op.due = max(op.due, min(progress+r.times.RegisterOp(), op.began+r.times.Outbid()))
		}
	}
}

// isTraceable reports whether the masters would still show the attempt if it had been chosen. A
// record lasts for twice this time; once it has expired, repeating the attempt could apply it twice.
func (t *turn) isTraceable(a *attempt) bool {
	return t.r.Clock.Now() < a.unchosen+t.r.times.RegisterOp() || t.r.Off.Traceable
}

// noteUnchosen keeps the attempts traceable that a quorum of a Prepare's answers lacks. Masters
// show their values also when they refuse.
func (t *turn) noteUnchosen(rd *round) {
	for _, a := range t.tried {
		lacking := rd.countReplies(func(shown *reply) bool { return shown.Votes && shown.Step != nil && a.isMissingFrom(shown.Step.Value) })
		if lacking >= rd.need && t.isTraceable(a) {
			a.unchosen = max(a.unchosen, rd.began)
		}
	}
}

func (a *attempt) isMissingFrom(stored []byte) bool {
	h, _, ok := parse(stored)
	has, known := a.isIn(&h)
	return ok && known && !has
}
