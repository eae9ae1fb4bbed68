package commands

import (
	"bytes"
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/resp"
)

// A transaction that expects something is run on what was watched. If that is
// all it needs to know it is one swap that expects just that. If it touches
// other keys too, or asks for a TTL, it looks at all of them first.

// expectation is how far such a transaction is.
type expectation struct {
	looking bool         // the present swap only asks for the states
	missed  bool         // one that expected p.vector did not find it
	in      redlock.Case // in which the present swap finds what it expects
}

// watches reports whether the script is a transaction that expects something.
func (s *script) watches() bool { return s.tx != nil && len(s.tx.watched) > 0 }

// refusal is the reply if the script is outside what is modelled.
func (s *script) refusal(reason string) string {
	switch {
	case s.tx == nil:
		return refusedText(reason)
	case s.tx.alone:
		return "ERR redlock-proxy: this command " + reason
	}
	return aborted(refusedTransaction(reason))
}

// transact fills c with the first swap of a transaction. errText is not empty if
// that is outside what is modelled.
func (c *Command) transact(tx *transaction) (errText string) {
	p := &c.plan
	*p = plan{DB: c.DB, script: &script{machines: &c.env.Scripts.machines, tx: tx}, env: c.env, db: c.DB}
	m := p.machine()
	defer p.done(m)
	derive := p.derive
	if p.script.watches() {
		derive = p.deriveWatched
	}
	if p.first(m, derive) != nil {
		return p.script.refusal(m.Refusal)
	}
	c.planned()
	return ""
}

// deriveWatched is derive for a transaction that expects something.
func (p *plan) deriveWatched(m *machine) error {
	watched := p.script.tx.watched
	given, states := make([]givenKey, len(watched)), make([]redlock.State, len(watched))
	for i := range watched {
		w := &watched[i]
		p.names = append(p.names, w.Key)
		states[i] = w.assumed()
		given[i] = givenKey{w.Key, states[i]}
	}
	_, err := p.run(m, premise{state: anyText, unknown: true, given: given})
	leaves, err := p.leaves(m, err)
	if err != nil {
		return err
	}
	if leaves == nil || len(p.names) > len(watched) {
		p.expects.looking, p.DefaultTTL = true, false
		p.fill(nil, nil, nil)
		return nil
	}
	return p.expectWatched(m, states, leaves)
}

// expectWatched makes the present swap one that applies the leaves to exactly
// these states, and nothing to any others. An error is lua.ErrRefused.
func (p *plan) expectWatched(m *machine, states []redlock.State, leaves []redlock.Leaf) error {
	wrong := slices.ContainsFunc(states, func(s redlock.State) bool { return s.Kind == redlock.WrongType })
	if wrong && len(states) > 1 {
		return p.allStrings(m, states)
	}
	in := p.expectStates(m, states, leaves)
	if wrong {
		in, p.Swap.Wrong = redlock.CaseWrong, leaves[0]
	}
	for c := redlock.CaseAbsent; c <= redlock.CaseWrong; c++ {
		if c != in {
			*p.Swap.Leaf(c) = redlock.Leaf{}
		}
	}
	p.boundWatchedTTLs(states)
	p.expects = expectation{in: in}
	return nil
}

// boundWatchedTTLs makes the present swap expect that no watched TTL was shortened or extended.
func (p *plan) boundWatchedTTLs(states []redlock.State) {
	for i, w := range p.script.tx.watched {
		atLeast, atMost := p.ttlBounds(i)
		*atLeast = w.ttlAtLeast()
		if ttl := w.ttlAtMost(); states[i].Kind == redlock.Text && ttl > 0 && (*atMost == 0 || ttl < *atMost) {
			*atMost = ttl
		}
	}
}

// watchesNoList refuses a transaction that waits for a list to change.
func (s *script) watchesNoList(m *machine) error {
	if !s.watches() {
		return nil
	}
	for i := range s.tx.watched {
		if key := s.tx.watched[i].Key; m.model.list(key) != nil {
			return m.needsList(key, "watches %.64q and pushes to it", key)
		}
	}
	return nil
}

// resolveWatched is [plan.Resolve] for a transaction that expects something.
func (p *plan) resolveWatched(m *machine, dst []byte, proto int, out *redlock.Outcome, again *redlock.Swap) ([]byte, bool) {
	e := &p.expects
	switch {
	case e.looking:
		return p.lookedWatched(m, dst, proto, out, again)
	case out.Case == e.in:
		return p.answer(m, dst, proto, premise{given: p.given(p.vector)}), false
	case p.spent:
		return m.appendUndecided(dst, doneTooLate), false
	case len(p.names) == len(p.script.tx.watched):
		return resp.AppendNullArray(dst, proto), false
	}
	e.missed = true // perhaps by a key that is not watched
	return p.lookWatched(m, dst, again)
}

// lookWatched asks for the states of all keys, those of the last run too.
func (p *plan) lookWatched(m *machine, dst []byte, again *redlock.Swap) ([]byte, bool) {
	p.expects.looking = true
	return p.lookAtAll(m, dst, again)
}

// lookedWatched runs the transaction on what a quorum holds.
func (p *plan) lookedWatched(m *machine, dst []byte, proto int, out *redlock.Outcome, again *redlock.Swap) ([]byte, bool) {
	states := append([]redlock.State{out.State}, out.Parts...)
	if !p.isAsWatched(states) || p.expects.missed && slices.EqualFunc(states, p.vector, sameState) {
		return resp.AppendNullArray(dst, proto), false
	}
	v, err := p.run(m, premise{given: p.given(states)})
	switch {
	case err != nil:
		return m.appendResult(dst, proto, p.script, &v, err), false
	case p.isNew(m):
		return p.lookWatched(m, dst, again)
	}
	leaves, err := p.leaves(m, nil)
	if err == nil {
		err = p.expectWatched(m, states, leaves)
	}
	if err != nil {
		return m.appendResult(dst, proto, p.script, &v, err), false
	}
	*again = p.Swap
	return dst, true
}

// isAsWatched reports whether the states are those watched, but for TTLs. The
// keys that are watched come first.
func (p *plan) isAsWatched(states []redlock.State) bool {
	watched := p.script.tx.watched
	return slices.EqualFunc(states[:len(watched)], watched, func(s redlock.State, w Watched) bool { return sameState(s, w.State) })
}

// sameState reports whether two states are the same, but for TTLs.
func sameState(a, b redlock.State) bool {
	return a.Kind == b.Kind && bytes.Equal(a.Value, b.Value) && a.ID.Matches(b.ID)
}

// assumed is what a run on the watched state knows: not its TTL, which goes on.
func (w *Watched) assumed() redlock.State {
	s := w.State
	if s.Kind != redlock.Absent {
		s.TTL = unknownTTL
	}
	return s
}

// ttlAtLeast is how long the key still lives if nobody has set or shortened its TTL since
// it was watched. It allows for a master whose clock runs fast.
func (w *Watched) ttlAtLeast() int64 {
	if w.State.TTL == redlock.NoTTL {
		return w.State.Longest / 2
	}
	return max(w.State.TTL-w.Age.Milliseconds()*11/10, 0)
}

// ttlAtMost is how long the key may live if nobody has renewed it, or set it
// again to the same value, since it was watched; 0 if it has no expiry. Nine
// tenths of the time that has passed are taken off, because a remaining time
// as the client sees it shrinks that slowly while it is short: what a master
// stores is longer by up to a tenth.
func (w *Watched) ttlAtMost() int64 {
	if w.State.Longest == 0 {
		return 0
	}
	const rounding = 2
	return max(w.State.Longest-w.Age.Milliseconds()*9/10+rounding, 1)
}
