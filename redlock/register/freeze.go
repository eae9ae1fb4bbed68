package register

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"redlock-proxy/internal/keyname"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// A Prepare freezes the keys of its operations, and an Accept keeps the written ones frozen.
// The value lists those until it is known to be chosen, so that a proxy which completes
// another's write also completes its freezes.

// keySet holds tagged keys of one group. It is not modified once a round uses it.
type keySet map[string]struct{}

// name adds keys to those that the turn's next Read or Prepare names.
func (t *turn) name(keys [][]byte) {
	for _, key := range keys {
		if !t.namesKey(key) {
			continue
		}
		if t.keys == nil {
			t.keys = keySet{}
		}
		t.keys[string(key)] = struct{}{}
	}
}

// namesKey reports whether a view covers a key only if a step has named it.
func (t *turn) namesKey(key []byte) bool {
	return !bytes.Equal(key, t.group) && !keyname.IsResident(key)
}

// steps lists the keys in a fixed order.
func (s keySet) steps() (keys []acceptor.Key) {
	for key := range s {
		keys = append(keys, acceptor.Key{Name: []byte(key)})
	}
	slices.SortFunc(keys, func(a, b acceptor.Key) int { return bytes.Compare(a.Name, b.Name) })
	return keys
}

// widen repeats a Read or Prepare with more keys.
func (t *turn) widen(rd *round, keys [][]byte) func() {
	t.keys, t.widened = maps.Clone(t.keys), true
	t.name(keys)
	if rd.step.Kind == acceptor.Read {
		return t.begin
	}
	return t.prepare
}

// covers reports whether a promise made ahead can stand in for the turn's Prepare.
func (p *promise) covers(t *turn) bool {
	if p.freezes != t.freezes {
		return false
	}
	lacks := func(key []byte) bool {
		_, frozen := p.keys[string(key)]
		return !frozen && t.namesKey(key)
	}
	return !t.freezes || !slices.ContainsFunc(t.ops, func(op *Op) bool { return !op.ChecksView && slices.ContainsFunc(op.Keys, lacks) })
}

// nextFreezes returns the freezes of the value that results make of st.
func (r *Register) nextFreezes(st *state, age time.Duration, results []Result) (all []acceptor.Key) {
	if !st.chosen && !r.Off.Inherit {
		for _, key := range st.freezes {
			all = append(all, acceptor.Key{Name: key.Name, Life: left(key.Life, age)})
		}
	}
	for i := range results {
		all = append(all, results[i].Freezes...)
	}
	slices.SortStableFunc(all, func(a, b acceptor.Key) int { return bytes.Compare(a.Name, b.Name) })
	merged := all[:0]
	for _, key := range all {
		if last := len(merged) - 1; last >= 0 && bytes.Equal(merged[last].Name, key.Name) {
			merged[last].Life = max(merged[last].Life, key.Life)
			continue
		}
		key.Cut = key.Cut && st.chosen // otherwise an earlier value may still be the current one
		merged = append(merged, key)
	}
	return merged
}

// freezeSteps converts a value's freezes to the keys of its Accept.
func (r *Register) freezeSteps(st *state, age time.Duration) []acceptor.Key {
	keys := slices.Clone(st.freezes)
	for i := range keys {
		keys[i].Life = min(r.lifeOf(left(keys[i].Life, age)), redlock.Forever)
	}
	return keys
}
