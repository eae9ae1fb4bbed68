package keyspace

import "redlock-proxy/redlock"

// grant is what a string has in addition to its value, see [Lock].
type grant struct {
	id    redlock.GrantID
	fence int64
	plain bool
}

// Lock is a string key, seen as a lock.
type Lock struct {
	Token     []byte
	ID        redlock.GrantID // new with each new value; 0 if written under record format 3
	Fence     int64           // its fencing token, 0 for none
	TTL, Left int64           // as in [Keys.Lifetime]
	// Plain says that Redlock created the key, or could have. Unlike a counter, it gets the
	// default TTL and does not count towards the group's limit of 1 MiB.
	Plain bool
}

// Lock returns a key if it is a string.
func (k *Keys) Lock(name []byte) (Lock, bool) {
	k.use(name)
	e := k.get(name)
	if e == nil || e.kind != kindString {
		return Lock{}, false
	}
	return Lock{e.text, e.grant.id, e.grant.fence, e.ttl, e.left, e.grant.plain}, true
}

// SetLock replaces a key with a string. It does not count as a change, unless Touch follows.
func (k *Keys) SetLock(name []byte, l Lock) {
	e := &entry{kind: kindString, text: l.Token, grant: grant{l.ID, l.Fence, l.Plain}}
	e.last(l.TTL)
	if e.ttl != 0 {
		e.left = l.Left
	}
	if old := k.get(name); old != nil && old.ttl == e.ttl && old.left == e.left {
		e.runs = old.runs
	}
	k.put(name, e)
}

// Touch records a write to a key.
func (k *Keys) Touch(name []byte) { k.touch(name) }

// LifeOf is [Keys.Life] for one key.
func (k *Keys) LifeOf(name []byte) int64 {
	k.use(name)
	if e := k.get(name); e != nil {
		return k.life(e.ttl, e.left)
	}
	return 0
}
