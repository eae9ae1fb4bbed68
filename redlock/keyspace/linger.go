package keyspace

// Linger makes the lists and sorted sets for which awaited returns true live for at least ms
// milliseconds, if this operation gave them an element or a TTL. keyType is what TYPE returns.
func (k *Keys) Linger(ms int64, awaited func(name []byte, keyType string) bool) {
	if !k.changed {
		return
	}
	extend := func(name []byte, e *entry) {
		expiresSooner := e.ttl > 0 && e.left < ms
		awaitable := e.kind == kindList || e.kind == kindSorted
		if expiresSooner && awaitable && awaited(name, e.kind.String()) {
			k.expire(name, e, ms)
		}
	}
	for _, name := range k.pushed {
		if e := k.get(name); e != nil {
			extend(name, e)
		}
	}
	for _, name := range k.written {
		if e := k.get(name); e != nil && !e.runs {
			extend(name, e)
		}
	}
}
