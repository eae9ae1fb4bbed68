package keyspace

// touch records a write to a key.
func (k *Keys) touch(name []byte) {
	k.changed = true
	if k.onWrite != nil {
		k.onWrite(name)
	}
}

// OnWrite sets a function that is called for each write to a key, including one that
// stores the same value again. Nil removes it.
func (k *Keys) OnWrite(f func(name []byte)) { k.onWrite = f }

// Lifetime returns the TTL that a key was last given and what is left of it, in
// milliseconds. Both are 0 if the key is absent or does not expire.
func (k *Keys) Lifetime(name []byte) (ttl, left int64) {
	if e, _ := k.find(name, anyKind); e != nil {
		return e.ttl, e.left
	}
	return 0, 0
}
