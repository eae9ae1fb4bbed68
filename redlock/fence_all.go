package redlock

import (
	"slices"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock/membership"
)

// A grant must keep its fencing token, or a resource would reject its holder's earlier one. A token that
// only a quorum has stored can be out of view after one failure. Redlock therefore returns a token only
// if every master has stored it. Otherwise the register adopts the lock, and keeps a token that a quorum
// shows, or draws one.
//
// An adopted lock outlasts a short TTL, so distance or a brief lag alone must not cause an adoption.

// maxFenceRepeats is how often the masters are asked again before the register takes over.
const maxFenceRepeats = 2

// SetStage sets the function that reports how far the database has been upgraded. It must be called
// before the first operation. Without it, a quorum's fencing token is enough.
func (q *Quorum) SetStage(current func() stage.Stage) { q.stage = current }

// fencesOnAll reports whether a fencing token needs every master. Under record format 3 the register
// adopts nothing, and at the start of an upgrade it waits, so a quorum's token has to do.
func (q *Quorum) fencesOnAll() bool {
	return q.stage != nil && q.stage() >= stage.Converting && !q.off.FencedOnAll
}

// fencesInRegister reports whether an acquire starts in the register, because Redlock would get no
// fencing token for it, or would need longer for that than the register's additional round takes.
func (q *Quorum) fencesInRegister(s *Swap) bool {
	if !s.Fenced || !s.Absent.writes() || !q.fencesOnAll() {
		return false
	}
	v := q.voters.Load()
	if allVote := size(q.up(v)) == len(v.Masters); !allVote {
		return true
	}
	return q.longestRoundTrip(v) > 2*q.RoundTrip()+q.times.OptionalVotes()
}

// longestRoundTrip returns the network delay to the furthest responsive master and back.
func (q *Quorum) longestRoundTrip(v *membership.Voters) (longest time.Duration) {
	for place := range v.Masters {
		m := q.at(v, place)
		if m == nil {
			continue
		}
		if d, responsive := m.RoundTrip(); responsive {
			longest = max(longest, d)
		}
	}
	return longest
}

// awaitAll continues a request whose lock has a quorum, but whose token is not on every master yet.
// copies is how many masters have the lock, and unknown how many are silent or have no vote.
func (f *fencing) awaitAll(copies, unknown int) {
	hasAbstainer := unknown > f.silent
	tokensDiffer := copies == len(f.answers) && f.anyGiven()
	switch {
	case hasAbstainer, tokensDiffer:
		f.leaveToRegister()
	case f.silent > 0:
		f.awaitSilent()
	default: // a master lacks the lock, or all have refused the token as too small
		if !f.mayRepeat() || !f.awaitCopy() {
			f.leaveToRegister()
		}
	}
}

// mayRepeat counts a repetition, and reports whether it is allowed. Those that wait for the completion of
// the grant do not count. Otherwise contention alone would move a lock into the register, and keep it there.
func (f *fencing) mayRepeat() bool {
	q := f.q
	hasPatience := q.clock.Now() < f.began+q.times.Conflict(q.latency.Get())
	if hasPatience && q.anyCompletion(f.ask.Key, func(*completion) bool { return true }) {
		return true
	}
	f.repeats++
	return f.repeats <= maxFenceRepeats
}

// awaitSilent gives the silent masters of the present try a short time.
func (f *fencing) awaitSilent() {
	if f.shortenedTry == f.try {
		return
	}
	f.shortenedTry = f.try
	f.decideAfter(f.q.times.OptionalVotes() + f.q.latency.Get() + f.q.longestRoundTrip(f.voters))
}

// repeat asks the masters again. It proposes a token that some of them have stored, if there is one.
// Otherwise it proposes one above those that they have refused.
func (f *fencing) repeat() {
	if i := slices.IndexFunc(f.answers, Numbered.hasToken); i >= 0 {
		f.ask.Anew = false
		f.send(f.answers[i].Number)
		return
	}
	number := max(f.ask.Number, f.q.wall())
	for _, a := range f.answers {
		number = max(number, a.Number+1)
	}
	f.send(number)
}

func (f *fencing) anyGiven() bool { return slices.ContainsFunc(f.answers, Numbered.hasToken) }

// hasToken reports whether the master has stored a fencing token with the lock.
func (a Numbered) hasToken() bool { return a.Votes && a.Mine && a.Given }

// leaveToRegister ends the request without a token.
func (f *fencing) leaveToRegister() { f.finish(0, nil) }
