package keyspace

// hidden is a key that Hide has removed.
type hidden struct {
	name string
	*entry
}

// Hide removes a key until Unhide if its TTL has ended, so that only its grace is left. It
// reports whether it does.
func (k *Keys) Hide(name []byte) bool {
	e := k.get(name)
	if e == nil || e.ttl == 0 || e.left > 0 {
		return false
	}
	k.hidden = append(k.hidden, hidden{string(name), e})
	delete(k.byName, string(name))
	return true
}

// Unhide puts the hidden keys back. It returns the milliseconds until the last one's grace ends,
// or 0 if there was none.
func (k *Keys) Unhide() (ms int64) {
	for _, h := range k.hidden {
		k.byName[h.name], ms = h.entry, max(ms, h.left+k.grace(h.ttl), 1)
	}
	k.hidden = nil
	return ms
}

// Over returns the milliseconds until the grace of these keys ends, or 0 if the TTL of none has
// ended. It does not see hidden keys.
func (k *Keys) Over(names [][]byte) (ms int64) {
	for _, name := range names {
		if e := k.get(name); e != nil && e.ttl != 0 && e.left <= 0 {
			ms = max(ms, e.left+k.grace(e.ttl))
		}
	}
	return ms
}
