package register

import (
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// attempt is what the operations did to a value.
type attempt struct {
	ballot   acceptor.Ballot // zero if they left it as it was
	version  acceptor.Ballot // of the value that they found; zero if that was empty
	first    int             // of the operations that were run: there was too little time for those before
	results  []Result        // of them
	validity time.Duration   // the shortest of its results
	began    time.Duration   // since when TTLs count
	value    *state          // what it has made
	keyLife  int64           // of value, see [Result.KeyLife]
	needs    [][]byte        // see [Result.Needs]

	restarted bool          // its TTLs have been restarted
	unchosen  time.Duration // the latest Clock time at which it was certainly not chosen
	outcome   outcome

	// followed is what masters promise when they accept it. Every change that builds on it has
	// a higher ballot, so changes from before it was sent do not hide whether it happened.
	followed acceptor.Ballot
}

// happened is the attempt that is part of a value. It is not known whether one is if many
// other proxies have changed the value since.
func (t *turn) happened(st *state) (a *attempt, known bool) {
	if late := t.ops[0].late; late != nil {
		return late, !st.ballot.Less(late.ballot) // else masters have lost their memory
	}
	known = true
	for _, a := range t.tried {
		has, sure := a.isIn(&st.header)
		if has && !t.r.Off.Found {
			return a, true
		}
		known = known && sure && t.isTraceable(a)
	}
	return nil, known
}

// dropRefused forgets an attempt that no master has accepted: it can never take effect.
// Otherwise a turn that finds a plain lock in place of its record could not say so.
func (t *turn) dropRefused(rd *round) {
	if rd.step.Kind == acceptor.Accept && rd.refusedByAll() {
		t.tried = slices.DeleteFunc(t.tried, func(a *attempt) bool { return a.ballot == rd.step.Ballot })
	}
}

// outlive has a value kept for as long as those that were tried before: one that has not
// happened may be on a slow master.
func (t *turn) outlive(st *state) {
	if len(t.tried) == 0 {
		return
	}
	now := t.r.Clock.Now()
	age := max(now-st.birth, 0).Milliseconds()
	w := t.r.withdrawal()
	bound := w.bound(st.horizon, 0)
	for _, a := range t.tried {
		st.horizon = max(st.horizon, min(left(a.value.horizon, now-a.value.birth)+age, redlock.Forever))
		bound = max(bound, w.bound(a.value.horizon, now-a.value.birth)+age)
	}
	if redlock.IsForever(st.horizon) {
		st.horizon = w.endless(bound)
	}
	st.stored = st.store(st.value)
}
