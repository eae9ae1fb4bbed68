package keyspace

// touch records a write to a key.
func (k *Keys) touch(name []byte) {
	k.changed = true
	if k.scope != nil {
		k.scope.Write(name)
	}
}

// Lifetime returns the TTL that a key was last given and what is left of it, in
// milliseconds. Both are 0 if the key is absent or does not expire.
func (k *Keys) Lifetime(name []byte) (ttl, left int64) {
	k.use(name)
	if e, _ := k.find(name, anyKind); e != nil {
		return e.ttl, e.left
	}
	return 0, 0
}
