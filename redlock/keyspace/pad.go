package keyspace

import "redlock-proxy/redlock"

// PadGiven adds milliseconds to every TTL that begins now.
func (k *Keys) PadGiven(ms int64) {
	for _, e := range k.byName {
		if e.ttl >= leastGiven && e.left == e.ttl && !e.runs {
			e.last(e.ttl + ms)
		}
	}
}

// PadNew adds milliseconds to every expiry that was set since Decode, and returns the shortest of
// their TTLs. That is 0 if one is already partly used. It makes each TTL odd as a hint to readers,
// which does not change the time left.
func (k *Keys) PadNew(ms int64) (shortest int64) {
	shortest = redlock.Forever
	for _, e := range k.byName {
		if e.ttl > 0 && !e.runs {
			if shortest = min(shortest, e.ttl); e.left < e.ttl {
				shortest = 0
			}
			e.ttl, e.left = (e.ttl+ms)|1, e.left+ms
		}
	}
	return shortest
}
