package commands

import (
	"bytes"
	"math"
	"slices"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
)

// unknownTTL is the remaining time of a key whose TTL is not known.
const unknownTTL int64 = math.MinInt64

// modelKey is a key as a script sees and changes it during one run. Time stands
// still meanwhile, as it does in a script in Redis.
type modelKey struct {
	db  int
	key []byte

	before redlock.State // what the run assumes
	known  bool          // its value is; otherwise it equals nothing

	kind  redlock.Kind
	value lua.Value // if kind is redlock.Text
	ttl   int64     // milliseconds, redlock.NoTTL or unknownTTL

	wrote, timed bool // the value, the TTL was set
	asked        bool // the run depends on the TTL

	bound   []byte // what an unknown value was taken for, if isBound
	isBound bool
	place   int // in plan.names, see [plan.collect]
}

// maxScriptKeys is how many keys one script, or transaction, may touch: they
// are changed by one script at each master, which nothing can interrupt.
const maxScriptKeys = 1000

// premise is what a run assumes of the keys. The zero value says that none exists.
type premise struct {
	state   redlock.State // of the keys that are not given
	unknown bool          // the value of a Text, and every TTL, is unknown in that state
	given   []givenKey    // what is known better
	bind    bool          // an unknown value is what it is compared with first
}

// anyText is the state of a key that holds some string.
var anyText = redlock.State{Kind: redlock.Text, TTL: unknownTTL}

// lockModel is all that a script can reach: the keys that it touches.
type lockModel struct {
	premise
	db int

	keys  []*modelKey          // in the order in which they were touched; those past its length are used again
	index map[string]*modelKey // the keys after the first few
	lists []modelList          // that the script pushes to; the other keys are none

	// needsString is set when the run began its work on keys with a GET that ends
	// it if there is anything but a string.
	needsString bool

	// candidates are the strings that the unknown value of the first key was
	// compared with.
	candidates [][]byte
}

// givenKey is a key whose state is known.
type givenKey struct {
	key   []byte
	state redlock.State
}

// start prepares a run.
func (l *lockModel) start(assume premise) {
	l.premise, l.needsString = assume, false
	l.candidates = l.candidates[:0]
	for _, k := range l.keys {
		*k = modelKey{}
	}
	l.keys, l.index = l.keys[:0], nil
	for i := range l.lists {
		k := &l.lists[i]
		k.length, k.stays = lengthUnknown, false
	}
}

// clear is the model without what refers to a script that was run.
func (l *lockModel) clear() {
	const keepKeys = 16
	l.start(premise{})
	clear(l.candidates[:cap(l.candidates)])
	l.lists = nil
	if cap(l.keys) > keepKeys {
		l.keys = nil
	}
}

// same is whether the unknown value of key i is b.
func (l *lockModel) same(i int, b []byte) (bool, error) {
	switch k := l.keys[i]; {
	case !l.bind && i > 0:
		return false, nil
	case !l.bind:
		return false, l.candidate(b)
	case !k.isBound:
		k.bound, k.isBound = b, true
		return true, nil
	default:
		return bytes.Equal(k.bound, b), nil
	}
}

// maxCandidates is more than any library compares with.
const maxCandidates = 8

// candidate notes that the unknown value was compared with b.
func (l *lockModel) candidate(b []byte) error {
	if slices.ContainsFunc(l.candidates, func(known []byte) bool { return bytes.Equal(known, b) }) {
		return nil
	}
	if len(l.candidates) == maxCandidates {
		return lua.ErrUnknown
	}
	l.candidates = append(l.candidates, b)
	return nil
}

// touch returns the key of that name.
func (m *machine) touch(key []byte) (*modelKey, error) {
	l := &m.model
	n := len(l.keys)
	if err := m.Step(min(n, fewKeys) * lua.StepsOf(len(key))); err != nil {
		return nil, err
	}
	if list, err := m.findList(key); err != nil {
		return nil, err
	} else if list != nil {
		return nil, m.needsList(key, "pushes to %.64q and uses it in commands other than DEL and EXPIRE", key)
	}
	switch k := l.find(key); {
	case n > 0 && l.keys[0].db != l.db:
		return nil, m.Refuse("uses keys in more than one database (%d and %d)", l.keys[0].db, l.db)
	case k != nil:
		return k, nil
	case n == maxScriptKeys:
		return nil, m.refuseFor(fault.Limit, "uses more than %d keys", maxScriptKeys)
	case m.env.reserves(key):
		return nil, m.reserved()
	}
	// The plan may compare a new key with each of the others.
	return l.add(key), m.Step(n * lua.StepsOf(len(key)))
}

// fewKeys is how many keys are searched one by one.
const fewKeys = 8

// find returns a key that the run has touched, or nil.
func (l *lockModel) find(key []byte) *modelKey {
	for _, k := range l.keys[:min(len(l.keys), fewKeys)] {
		if bytes.Equal(k.key, key) {
			return k
		}
	}
	return l.index[string(key)]
}

// reserved refuses to touch a key of the proxy's own.
func (m *machine) reserved() error {
	return m.refuseFor(fault.Client, "uses a key with the reserved prefix '%s'", m.env.Reserved)
}

// add puts a key into the model.
func (l *lockModel) add(key []byte) *modelKey {
	n := len(l.keys)
	l.keys = slices.Grow(l.keys, 1)[:n+1]
	if l.keys[n] == nil {
		l.keys[n] = new(modelKey)
	}
	k := l.keys[n]
	if n == fewKeys {
		l.index = map[string]*modelKey{}
	}
	if n >= fewKeys {
		l.index[string(key)] = k
	}
	assume, known := l.assumed(key, n)
	*k = modelKey{db: l.db, key: key, before: assume, known: known, kind: assume.Kind, ttl: assume.TTL}
	k.value = lua.Str(assume.Value)
	if !known {
		k.value = lua.Value{Kind: lua.KindUnknownString, Num: float64(n)}
	}
	return k
}

// assumed is what the run knows of a key, which is touched as the nth.
func (l *lockModel) assumed(key []byte, n int) (redlock.State, bool) {
	if n < len(l.given) && bytes.Equal(l.given[n].key, key) { // as always
		return l.given[n].state, true
	}
	for i := range l.given {
		if bytes.Equal(l.given[i].key, key) {
			return l.given[i].state, true
		}
	}
	return l.state, !l.unknown
}

func (k *modelKey) exists() bool { return k.kind != redlock.Absent }

// set stores a string. A TTL of 0 makes the key vanish, as a past PXAT does in
// Redis. With keep an existing key keeps its TTL.
func (k *modelKey) set(value lua.Value, ttl int64, keep bool) {
	if ttl == 0 {
		k.remove()
		return
	}
	if !keep || !k.exists() {
		k.ttl, k.timed = ttl, true
	}
	k.kind, k.value, k.wrote = redlock.Text, value, true
}

// remaining is the TTL before the run looked at it: what follows depends on it.
func (k *modelKey) remaining() int64 {
	k.asked = true
	return k.ttl
}

// expire sets the TTL; 0 deletes the key.
func (k *modelKey) expire(ttl int64) {
	if ttl == 0 {
		k.remove()
		return
	}
	k.ttl, k.timed = ttl, true
}

func (k *modelKey) remove() {
	k.kind, k.value, k.ttl = redlock.Absent, lua.Value{}, 0
	k.wrote, k.timed = true, true
}

// effect is what the run did to the key, as one leaf of a table: the final
// state minus the first. usedDefault says that the key got the default TTL. An
// error is lua.ErrRefused.
func (k *modelKey) effect(m *machine) (leaf redlock.Leaf, usedDefault bool, err error) {
	if !k.exists() {
		if k.before.Kind != redlock.Absent {
			leaf.Effect = redlock.Delete
		}
		return leaf, false, nil
	}
	// Storing what is already there only renews it.
	same := k.known && k.before.Kind == redlock.Text && bytes.Equal(k.value.Str, k.before.Value)
	switch {
	case k.wrote && !same:
		leaf.Effect, leaf.Value = redlock.Set, k.value.Str
	case k.timed:
		leaf.Effect = redlock.Expire
	default:
		return leaf, false, nil
	}
	switch {
	case k.ttl == redlock.NoTTL:
		leaf.TTL, usedDefault = m.env.DefaultTTL, true
	case !k.timed:
		leaf.TTL = redlock.KeepTTL
	case m.env.MaxTTL > 0 && k.ttl > m.env.MaxTTL:
		return leaf, false, m.refuseFor(fault.Limit, "sets a TTL of %d ms, longer than the %d ms of --max-ttl", k.ttl, m.env.MaxTTL)
	default:
		leaf.TTL = k.ttl
	}
	return leaf, usedDefault, nil
}
