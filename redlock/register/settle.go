package register

import (
	"slices"

	"redlock-proxy/redlock/register/acceptor"
)

// A write that failed may be on a minority, and the next Prepare that meets it completes it. A
// read of the other masters must not show the older value and leave that possible: after a failed
// release, its client would keep a lock that is then deleted.
//
// Such a write needed a quorum of promises above the older value. A turn that writes nothing
// therefore ends only if
//
//   - too few masters can have made such a promise,
//   - every master shows that it has accepted nothing newer, or
//   - a quorum has accepted the older value again, with a higher ballot.
//
// Most writes leave a promise for the next one (ahead.go). Its own proxy knows that it is unused.
// Other proxies wait briefly for the remaining masters, and need no further round if they answer.
//
// A write that no master has yet can still contradict a read: its Prepare may have seen a lock
// whose frozen copies a release has deleted since. The masters that showed such a copy refuse the
// read, which then outbids that Prepare.

// settle ends a turn whose operations have left the chosen value st as it is.
func (t *turn) settle(rd *round, a *attempt, st *state) func() {
	switch newer := rd.showsNewer(st.ballot); {
	case t.clearsPromise(rd, st):
	case t.r.Off.Settled, !newer && !rd.mayHideWrite(st.ballot):
		t.keepUnused(rd, st)
		t.returnPromise(rd, st)
		return t.end(a, nil)
	case !newer && rd.pending > 0 && !rd.waited:
		if t.round = rd; rd.attempt == nil {
			rd.attempt, rd.value = a, st
			t.awaitAnswers(rd, t.r.times.Hold(t.r.latency())/2)
		}
		return func() {}
	case rd.step.Kind == acceptor.Read:
		return t.afterUnsettledRead(rd)
	}
	st.stored = st.store(st.value)
	return t.propose(rd, a, st)
}

// showsNewer reports whether a master has accepted a ballot above chosen.
func (rd *round) showsNewer(chosen acceptor.Ballot) bool {
	return slices.ContainsFunc(rd.replies, func(a reply) bool { return a.Step != nil && chosen.Less(a.Step.Accepted) })
}

// mayHideWrite reports whether a master that did not take the step may have a write above chosen.
func (rd *round) mayHideWrite(chosen acceptor.Ballot) bool {
	heard, settled := rd.count().places, chosen
	for place := range rd.replies {
		if a := &rd.replies[place]; heard.Has(place) && rd.t.knowsSettled(a.Step.Promised) {
			settled = settled.Max(a.Step.Promised)
		}
	}
	unheard, promised := 0, 0
	for place := range rd.replies {
		if !heard.Has(place) {
			unheard++
		} else if settled.Less(rd.replies[place].Step.Promised) {
			promised++
		}
	}
	return unheard > 0 && unheard+promised >= rd.need
}

// knowsSettled reports whether b is the ballot of an earlier turn of this proxy, which left no
// unfinished write up to b.
func (t *turn) knowsSettled(b acceptor.Ballot) bool {
	return b.Proxy == t.r.proxy && b.Time <= t.before && b.Time > t.r.unsettled.Load()
}

// leaveUnsettled notes that a turn ends without ruling out unfinished writes. It covers all
// groups, so that it needs no memory.
func (r *Register) leaveUnsettled() { raise(&r.unsettled, r.last.Load()) }
