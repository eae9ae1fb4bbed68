package keyspace

import (
	"time"

	"redlock-proxy/redlock"
)

// Keys are the keys of a group. They are not safe for concurrent use.
type Keys struct {
	group   []byte
	byName  map[string]*entry // without the cold keys; read it with get
	grace   func(ttl int64) int64
	now     time.Time // of the command that runs
	changed bool
	scope   *Scope // nil for the keys of one group
	pushed  [][]byte
	hidden  []hidden
	usage   usage
	others  map[string]*usage // of further groups, under a scope

	observer Observer

	encoded []byte    // what Decode read
	cold    []coldKey // its keys, sorted by name
	expired [][]byte  // sorted names; see HasExpired

	// See Next.
	written [][]byte // keys that this operation's write commands named
	tainted bool
}

// kind is the type of a key.
type kind byte

const (
	anyKind kind = iota // for who looks a key up whatever it is
	kindString
	kindList
	kindSet
	kindSorted
	kindHash
)

// String is what TYPE returns.
func (k kind) String() string {
	return [...]string{"none", "string", "list", "set", "zset", "hash"}[k]
}

// entry is a key.
type entry struct {
	kind    kind
	text    []byte   // of a string
	list    [][]byte // of a list
	members members  // of the other types

	listBytes int // the total length of the list's elements

	ttl  int64 // milliseconds, as it was set; 0: it has no end
	left int64 // what is left of it, less than 0 while there is only its grace
	runs bool  // its expiry is the one that Decode read

	grant grant // of a string
}

// New returns a group without keys. grace tells for how much longer than its TTL a
// key is there, in milliseconds; it may be nil.
func New(group []byte, grace func(ttl int64) int64) *Keys {
	if grace == nil {
		grace = func(int64) int64 { return 0 }
	}
	return &Keys{group: group, byName: map[string]*entry{}, grace: grace}
}

// Changed reports whether a command has changed anything.
func (k *Keys) Changed() bool { return k.changed }

// Forget says that what was changed is not to be stored: a script was stopped in the middle.
func (k *Keys) Forget() { k.tainted, k.changed = k.tainted || k.changed, false }

// Discard is Forget for keys that may have a change which they have not noted, as after a panic.
// [Keys.Next] then fails.
func (k *Keys) Discard() { k.tainted, k.changed = true, false }

// Pushed are the lists and sorted sets that got elements, for whoever waits for
// them. A key may be named several times.
func (k *Keys) Pushed() [][]byte { return k.pushed }

// Life is how many milliseconds the last key is still there, [redlock.Forever] if one
// has no end, and 0 if there is none.
func (k *Keys) Life() (life int64) {
	k.EachLife(func(_ []byte, one int64) { life = max(life, one) })
	return min(life, redlock.Forever)
}

// life is [Keys.Life] for a key with this expiry.
func (k *Keys) life(ttl, left int64) int64 {
	if ttl == 0 {
		return redlock.Forever
	}
	return max(left+k.grace(ttl), 1)
}

// leastGiven is the shortest TTL in milliseconds that a client can make use of: a reply may
// take longer. Redisson gives 1 ms to a note that it does not need.
const leastGiven = 10

// Given is the shortest TTL that a key was given since Decode, in milliseconds, or
// [redlock.Forever] if none was that somebody may rely on.
func (k *Keys) Given() int64 {
	given := redlock.Forever
	for e := range k.writtenEntries {
		if e.ttl >= leastGiven && e.left == e.ttl {
			given = min(given, e.ttl)
		}
	}
	return given
}

// LongestGiven is the longest TTL that a key was given since Decode, 0 if none was.
func (k *Keys) LongestGiven() (ttl int64) {
	for e := range k.writtenEntries {
		if e.left == e.ttl {
			ttl = max(ttl, e.ttl)
		}
	}
	return ttl
}

// find returns a key, nil if there is none. ok is false if it has another type.
func (k *Keys) find(name []byte, want kind) (e *entry, ok bool) {
	e = k.get(name)
	return e, e == nil || want == anyKind || e.kind == want
}

// create returns a key to add to, which is new if there is none.
func (k *Keys) create(name []byte, e *entry, of kind) *entry {
	if e == nil {
		e = &entry{kind: of}
		k.byName[string(name)] = e
	}
	k.touch(name)
	return e
}

// shrunk notes that something was taken from a key: an empty one is none.
func (k *Keys) shrunk(name []byte, e *entry) {
	k.touch(name)
	if e.kind != kindString && e.length() == 0 {
		delete(k.byName, string(name))
	}
}

func (k *Keys) remove(name []byte) {
	delete(k.byName, string(name))
	k.touch(name)
}

// expire gives a key a TTL; one that is over removes it.
func (k *Keys) expire(name []byte, e *entry, ttl int64) {
	k.touch(name)
	if e.last(ttl); ttl <= 0 {
		k.remove(name)
	}
}

// longestTTL is about 107,000 years, in milliseconds. A key's freeze lasts a quarter longer than
// the key, and must still be shorter than what [redlock.IsForever] accepts.
const longestTTL = redlock.Forever / 4 * 3

// last gives a key a TTL; 0 is none, and so is one that nobody will see the end of.
func (e *entry) last(ttl int64) {
	if redlock.IsForever(ttl) || ttl > longestTTL {
		ttl = 0
	}
	e.ttl, e.left, e.runs = ttl, ttl, false
}

// length is how many elements a key has that is no string.
func (e *entry) length() int { return len(e.list) + len(e.members.list) }
