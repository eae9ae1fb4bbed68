package cluster

import (
	"cmp"
	"slices"

	"redlock-proxy/proxy/internal/discovery"
)

// Redisson reads the map every five seconds, and can apply only the changes that a Redis Cluster makes.
// If one node takes all slots of another, Redisson closes its connections to that one, and sends the
// unanswered scripts again. If an unknown node takes the first slot of a known one, it confuses the two.
// Equal ranges alone would cause both in a rollout, so the layout has two further rules:
//
//   - Each proxy has an anchor, which is a slot that it keeps in every map.
//   - A proxy that joins has only its anchor, until every client has had time to learn of it.

// These times are in heartbeats. They are compared with the proxies' ages, on which all proxies agree.
const (
	// joinTime is newFor, and the two seconds before a proxy is listed.
	joinTime = newFor + 8
	// startSpread is two seconds. Proxies that start within that time share the slots at once.
	startSpread = 8
)

// span is the slots from start up to, but not including, end.
type span struct{ start, end int }

// layout assigns every slot to one shard. It is ordered by address, and never empty.
type layout []shard

// newLayout divides the slots among proxies that are ordered by address.
func newLayout(listed []discovery.Peer) layout {
	oldest := slices.MaxFunc(listed, func(a, b discovery.Peer) int { return cmp.Compare(a.Seq, b.Seq) })
	isJoining := func(p discovery.Peer) bool { return p.Seq < joinTime && p.Seq+startSpread <= oldest.Seq }
	sharers := len(slices.DeleteFunc(slices.Clone(listed), isJoining))
	l, shared := make(layout, 0, len(listed)), 0
	for _, p := range listed {
		s := shard{addr: p.Cluster, anchor: l.freeAnchor(p.Cluster)}
		if !isJoining(p) {
			s.share = span{shared * slots / sharers, (shared + 1) * slots / sharers}
			shared++
		}
		l = append(l, s)
	}
	return l
}

// freeAnchor returns the slot of an address, or the next one if that is another proxy's anchor.
func (l layout) freeAnchor(addr string) int {
	slot := Slot([]byte(addr))
	for l.anchoredAt(slot) != nil {
		slot = (slot + 1) % slots
	}
	return slot
}

func (l layout) anchoredAt(slot int) *shard {
	for i := range l {
		if l[i].anchor == slot {
			return &l[i]
		}
	}
	return nil
}

func (l layout) owner(slot int) *shard {
	if s := l.anchoredAt(slot); s != nil {
		return s
	}
	return &l[slices.IndexFunc(l, func(s shard) bool { return slot < s.share.end })]
}

// hasJoiner reports whether a proxy has only its anchor.
func (l layout) hasJoiner() bool {
	return slices.ContainsFunc(l, func(s shard) bool { return s.share == span{} })
}

// assignsLike reports whether two layouts give every slot to the same address.
func (l layout) assignsLike(other layout) bool {
	return slices.EqualFunc(l, other, func(a, b shard) bool { return a.addr == b.addr && a.share == b.share })
}

// spansOf returns the slots of a shard in ascending order.
func (l layout) spansOf(s *shard) (spans []span) {
	bounds := []int{s.share.start, s.share.end}
	for _, other := range l {
		bounds = append(bounds, other.anchor, other.anchor+1)
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	for i, start := range bounds[:len(bounds)-1] {
		switch last := len(spans) - 1; {
		case l.owner(start) != s:
		case last >= 0 && spans[last].end == start:
			spans[last].end = bounds[i+1]
		default:
			spans = append(spans, span{start, bounds[i+1]})
		}
	}
	return spans
}

// Range is the slots of one proxy in a map. The zero value is empty.
type Range struct {
	layout *layout
	shard  *shard
}

// Whole reports whether the range has every slot.
func (r Range) Whole() bool { return r.shard != nil && len(*r.layout) == 1 }

// Has reports whether a key belongs to the range.
func (r Range) Has(key []byte) bool { return r.shard != nil && r.layout.owner(Slot(key)) == r.shard }

// Share returns the range's part of n keys whose names are unknown. The parts of all ranges
// of a map add up to n.
func (r Range) Share(n int64) int64 {
	if r.shard == nil {
		return 0
	}
	return n*int64(r.shard.share.end)/slots - n*int64(r.shard.share.start)/slots
}
