package cluster

import "slices"

// Cluster clients subscribe to keyspace events on every node, and every proxy hears all events of
// the data backend. So each delivers those of its own slots. Proxies and clients learn of a new
// map at different times, and a duplicate is better than a loss: a proxy also stands in for a late
// peer, and keeps its former slots for a while.

// keptFor is ten seconds, in heartbeats. A client that polls every five can subscribe to a new node.
const keptFor = 40

// formerRange is what this proxy owned in an earlier map.
type formerRange struct {
	Range
	version uint64
	until   uint64 // a Seq of this proxy's heartbeats
}

// formerRanges returns the ranges that the next map keeps.
func (m *Map) formerRanges(next *Map, now uint64) []formerRange {
	kept := slices.DeleteFunc(slices.Clone(m.former), func(f formerRange) bool { return f.until <= now })
	if next.version != m.version {
		kept = append(kept, formerRange{m.own, m.version, now + keptFor})
	}
	return kept
}

// Events selects the keyspace events of one subscription. The zero value selects all.
type Events struct {
	node  *Node
	since uint64 // the version of the map when it began
}

// NewEvents returns the selection for a new subscription. n is nil on other ports.
func NewEvents(n *Node) Events {
	e := Events{node: n}
	if m := e.current(); m != nil {
		e.since = m.version
	}
	return e
}

func (e Events) current() *Map {
	if e.node == nil {
		return nil
	}
	return e.node.current.Load()
}

// Has reports whether this proxy delivers the events of a key.
func (e Events) Has(key []byte) bool {
	m := e.current()
	if m == nil {
		return true
	}
	owner := m.shards.owner(Slot(key))
	return owner.addr == m.self || owner.late ||
		slices.ContainsFunc(m.former, func(f formerRange) bool { return f.version >= e.since && f.Has(key) })
}
