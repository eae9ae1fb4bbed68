package keyspace

// PadGiven adds milliseconds to every TTL that begins now.
func (k *Keys) PadGiven(ms int64) {
	for _, e := range k.byName {
		if e.ttl >= leastGiven && e.left == e.ttl {
			e.last(e.ttl + ms)
		}
	}
}

// HasRunningTTL reports whether a key has used up part of its TTL.
func (k *Keys) HasRunningTTL() bool {
	for _, e := range k.byName {
		if e.ttl > 0 && e.left < e.ttl {
			return true
		}
	}
	return false
}
