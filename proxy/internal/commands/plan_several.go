package commands

import (
	"bytes"
	"cmp"
	"slices"

	"redlock-proxy/internal/count"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
	"redlock-proxy/resp"
)

// A script that touches several keys is one swap of all of them, with two
// cases that need no second look: no key exists, and every key holds what the
// script compares it with. In any other it is run on what a quorum holds; if it
// writes then, a second swap expects exactly that.

// deriveSeveral fills the table of a script that touches several keys. An error
// is lua.ErrRefused.
func (p *plan) deriveSeveral(m *machine) error {
	p.names, p.DefaultTTL = nil, false
	_, err := p.run(m, premise{})
	absent, err := p.leaves(m, err)
	if err != nil {
		return err
	}
	tokens, err := p.tokens(m)
	if err != nil {
		return err
	}
	p.Swap.Overwrites = m.model.overwrote(absent)
	var mine []redlock.Leaf
	if tokens != nil {
		if mine, err = p.guessMine(m, tokens); err != nil {
			return err
		}
	}
	if mine == nil {
		tokens = nil
	}
	p.fill(absent, tokens, mine)
	return nil
}

// leaves are the effects of a run that ended with err on the keys in p.names,
// nil if it needs to know more. New keys are added there.
func (p *plan) leaves(m *machine, err error) ([]redlock.Leaf, error) {
	if bad := p.collect(m); bad != nil {
		return nil, bad
	}
	switch err {
	case nil, lua.ErrThrown:
		return p.effects(m)
	case lua.ErrUnknown:
		return nil, nil
	}
	return nil, err
}

// collect adds the keys of the last run to p.names.
func (p *plan) collect(m *machine) error {
	before := p.names // the keys of one run are distinct
	for i, k := range m.model.keys {
		if k.db != p.DB {
			return m.Refuse("uses keys in more than one database (%d and %d)", p.DB, k.db)
		}
		if k.place = placeOf(before, k.key, i); k.place == len(before) {
			k.place, p.names = len(p.names), append(p.names, k.key)
		}
	}
	if len(p.names) > maxScriptKeys {
		return m.refuseFor(fault.Limit, "uses more than %d keys", maxScriptKeys)
	}
	return nil
}

// placeOf is where a key is in names, or their number. It is likely at i.
func placeOf(names [][]byte, key []byte, i int) int {
	if i < len(names) && bytes.Equal(names[i], key) {
		return i
	}
	if j := slices.IndexFunc(names, func(name []byte) bool { return bytes.Equal(name, key) }); j >= 0 {
		return j
	}
	return len(names)
}

// effects is what the last run did to the keys in p.names.
func (p *plan) effects(m *machine) ([]redlock.Leaf, error) {
	leaves := make([]redlock.Leaf, len(p.names))
	for _, k := range m.model.keys {
		leaf, usedDefault, err := k.effect(m)
		if err != nil {
			return nil, err
		}
		leaves[k.place] = leaf
		p.DefaultTTL = p.DefaultTTL || usedDefault
	}
	return leaves, nil
}

// tokens is what the script compares each key with first, by a run in which
// they are equal; nil if it does not compare them all.
func (p *plan) tokens(m *machine) ([]givenKey, error) {
	_, err := p.run(m, premise{state: anyText, unknown: true, bind: true})
	if err == lua.ErrRefused {
		return nil, err
	}
	if bad := p.collect(m); bad != nil {
		return nil, bad
	}
	if len(m.model.keys) < len(p.names) {
		return nil, nil
	}
	tokens := make([]givenKey, len(p.names))
	for _, k := range m.model.keys {
		if !k.isBound {
			return nil, nil
		}
		tokens[k.place] = givenKey{k.key, redlock.State{Kind: redlock.Text, Value: k.bound, TTL: unknownTTL}}
	}
	return tokens, nil
}

// overwrote reports whether the last run, in which every key held a string, has set all those
// that the leaves create, without comparing them.
func (l *lockModel) overwrote(absent []redlock.Leaf) bool {
	created, blind := count.Func(absent, func(l *redlock.Leaf) bool { return l.Effect == redlock.Set }), 0
	for _, k := range l.keys {
		if k.isBound {
			return false
		}
		if k.wrote && k.exists() && k.place < len(absent) && absent[k.place].Effect == redlock.Set {
			blind++
		}
	}
	return created > 0 && blind == created
}

// guessMine runs the script where every key holds its token.
func (p *plan) guessMine(m *machine, tokens []givenKey) ([]redlock.Leaf, error) {
	n := len(p.names)
	_, err := p.run(m, premise{given: tokens})
	mine, err := p.leaves(m, err)
	if len(p.names) > n {
		return nil, err // it went on to other keys
	}
	return mine, err
}

// fill makes the present swap of what is to be done if all keys are absent, and
// if they hold their tokens. Where that is nil it has to be learned.
func (p *plan) fill(absent []redlock.Leaf, tokens []givenKey, mine []redlock.Leaf) {
	look := redlock.Leaf{Effect: redlock.Learn}
	parts := make([]redlock.Part, len(p.names))
	for i := range parts {
		t := &parts[i]
		t.Key = p.names[i]
		if i < len(absent) {
			t.Absent = absent[i]
		}
		if i < len(mine) {
			t.Mine = mine[i]
		}
		if tokens != nil && tokens[i].state.Kind == redlock.Text {
			t.Token, t.HasToken, t.ID = tokens[i].state.Value, true, tokens[i].state.ID
		}
	}
	s := &parts[0]
	p.Swap = redlock.Swap{Key: s.Key, Token: s.Token, HasToken: s.HasToken, ID: s.ID, Absent: s.Absent, Mine: s.Mine,
		Other: look, Wrong: look, And: parts[1:], Overwrites: p.Swap.Overwrites}
	if absent == nil {
		p.Swap.Absent = look
	}
	if mine == nil {
		p.Swap.Mine = look
	}
}

// given are the keys of the present swap in a state of it.
func (p *plan) given(states []redlock.State) []givenKey {
	given := make([]givenKey, len(p.names))
	for i := range given {
		given[i].key = p.names[i]
		if i < len(states) {
			given[i].state = states[i]
		}
	}
	return given
}

// mineStates is what the keys of the first swap hold in CaseMine.
func (p *plan) mineStates() []redlock.State {
	states := []redlock.State{{Kind: redlock.Text, Value: p.Swap.Token, TTL: unknownTTL}}
	for i := range p.Swap.And {
		states = append(states, redlock.State{Kind: redlock.Text, Value: p.Swap.And[i].Token, TTL: unknownTTL})
	}
	return states
}

// resolveSeveral is [plan.Resolve] for several keys.
func (p *plan) resolveSeveral(m *machine, dst []byte, proto int, out *redlock.Outcome, again *redlock.Swap) ([]byte, bool) {
	var states []redlock.State
	switch {
	case p.Swap.Leaf(out.Case).Effect == redlock.Learn:
		return p.learnSeveral(m, dst, proto, out, again)
	case p.rounds > 0:
		states = p.vector
	case out.Case == redlock.CaseMine:
		states = p.mineStates()
	}
	return p.answer(m, dst, proto, premise{given: p.given(states)}), false
}

// learnSeveral runs the script on what a quorum holds.
func (p *plan) learnSeveral(m *machine, dst []byte, proto int, out *redlock.Outcome, again *redlock.Swap) ([]byte, bool) {
	states := append([]redlock.State{out.State}, out.Parts...)
	v, err := p.run(m, premise{given: p.given(states)})
	if err != nil && err != lua.ErrThrown {
		return m.appendResult(dst, proto, p.script, &v, err), false
	}
	if p.isNew(m) {
		return p.lookAtAll(m, dst, again)
	}
	leaves, bad := p.leaves(m, nil)
	if bad == nil && anyWrites(leaves) {
		if bad = p.allStrings(m, states); bad == nil {
			p.expectStates(m, states, leaves)
			p.Swap.Shows = mayShowValue(&v)
			return p.nextRound(m, dst, again)
		}
	}
	return m.appendResult(dst, proto, p.script, &v, cmp.Or(bad, err)), false
}

// isNew reports whether the last run touched a key that the present swap does
// not have.
func (p *plan) isNew(m *machine) bool {
	for i, k := range m.model.keys {
		if placeOf(p.names, k.key, i) == len(p.names) {
			return true
		}
	}
	return false
}

// lookAtAll asks for the state of all keys, those of the last run too.
func (p *plan) lookAtAll(m *machine, dst []byte, again *redlock.Swap) ([]byte, bool) {
	if bad := p.collect(m); bad != nil {
		return resp.AppendError(dst, p.script.refusal(m.Refusal)), false
	}
	p.fill(nil, nil, nil)
	return p.nextRound(m, dst, again)
}

// expectStates makes the present swap one that applies the leaves to exactly these states, and
// returns the case in which it finds them. A key whose TTL the last run has asked for must not
// live longer than it did then.
func (p *plan) expectStates(m *machine, states []redlock.State, leaves []redlock.Leaf) (in redlock.Case) {
	if slices.ContainsFunc(states, func(s redlock.State) bool { return s.Kind != redlock.Absent }) {
		in = redlock.CaseMine
		p.fill(nil, p.given(states), leaves)
	} else {
		in = redlock.CaseAbsent
		p.fill(leaves, nil, nil)
	}
	for _, k := range m.model.keys {
		if _, atMost := p.ttlBounds(k.place); k.asked && states[k.place].Kind == redlock.Text {
			*atMost = states[k.place].Longest
		}
	}
	p.vector = states
	return in
}

// ttlBounds are the fields of the present swap that bound the TTL of a key in p.names.
func (p *plan) ttlBounds(place int) (atLeast, atMost *int64) {
	if place == 0 {
		return &p.Swap.TTLAtLeast, &p.Swap.TTLAtMost
	}
	part := &p.Swap.And[place-1]
	return &part.TTLAtLeast, &part.TTLAtMost
}

func anyWrites(leaves []redlock.Leaf) bool {
	return slices.ContainsFunc(leaves, func(l redlock.Leaf) bool { return l.Effect != redlock.Keep })
}

// allStrings refuses to change keys of which one holds something that is not a
// string: no swap can expect that together with others.
func (p *plan) allStrings(m *machine, states []redlock.State) error {
	for i := range states {
		if states[i].Kind == redlock.WrongType {
			return m.Refuse("changes several keys, and %.64q does not hold a string", p.names[i])
		}
	}
	return nil
}
