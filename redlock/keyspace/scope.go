package keyspace

import "time"

// Scope lets commands use keys of any group. Its owner learns which keys they use, and must
// discard the result if one of them was not loaded.
type Scope struct {
	Use   func(name []byte) // called before a key is read or written
	Write func(name []byte) // called for each write, including one that stores the same value
	Locks bool              // the commands store plain locks, which have a larger size limit
	Now   time.Time         // what scripts see as the time; zero for the wall clock

	// Loaded, if set, reports whether the keys show the state of a key. It does not use that key.
	Loaded func(name []byte) bool

	// Padding returns the milliseconds of a stored TTL that commands do not show.
	Padding func(ttl int64) int64

	ShowedTTL bool // set by a command that returns a remaining TTL
}

// SetScope sets the scope of the following commands. Without one, they must use only keys of the group.
func (k *Keys) SetScope(s *Scope) { k.scope = s }

// Now returns [Scope.Now].
func (k *Keys) Now() (now time.Time) {
	if k.scope != nil {
		now = k.scope.Now
	}
	return now
}

func (k *Keys) use(name []byte) {
	if k.scope != nil {
		k.scope.Use(name)
	}
}

// Has reports whether a key is there, even if only its grace is left. It does not use the key.
func (k *Keys) Has(name []byte) bool { return k.get(name) != nil }

// KnownAbsent reports whether a key is loaded and absent. It does not use the key, so another
// client may create it before the commands take effect.
func (k *Keys) KnownAbsent(name []byte) bool {
	if k.scope == nil || k.scope.Loaded == nil {
		return false
	}
	return k.scope.Loaded(name) && !k.Has(name)
}

// Dump encodes one key with its expiry, or returns nil if it is absent.
func (k *Keys) Dump(name []byte) []byte {
	if e := k.get(name); e != nil {
		return e.dump(nil)
	}
	return nil
}

// Restore replaces a key with what Dump returned age ago. It does not count as a change.
// With keepTTL the key retains its current expiry, and stays absent if that has passed.
func (k *Keys) Restore(name, dump []byte, age time.Duration, keepTTL bool) error {
	current := k.get(name)
	if len(dump) == 0 || keepTTL && current == nil {
		k.put(name, nil)
		return nil
	}
	d := decoder{rest: dump}
	e := new(d.entry(true))
	if d.bad {
		return errEncoding
	}
	if keepTTL {
		e.ttl, e.left, e.runs = current.ttl, current.left, current.runs
	}
	if !k.survives(e, age) {
		e = nil
	}
	k.put(name, e)
	return nil
}

// ReserveIn counts size bytes against a group's limit, unless more are counted already. Call it
// after restoring that group's keys.
func (k *Keys) ReserveIn(group []byte, size int) {
	u := k.usageIn(group)
	u.size = max(u.size, size)
}
