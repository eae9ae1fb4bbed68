package pubsub

import (
	"slices"

	"redlock-proxy/internal/count"
)

// members are the links whose answers count. The slice is never modified.
type members []*link

func (m members) need() int        { return len(m)/2 + 1 }
func (m members) has(l *link) bool { return slices.Contains(m, l) }

// most reports whether a quorum meets a condition.
func (m members) most(meets func(*link) bool) bool {
	return count.Func(m, func(l **link) bool { return meets(*l) }) >= m.need()
}

// SetMembers sets the quorum's members by their index in [Open], or -1 for one that is not listed.
// At first, all masters are members. The others relay messages too, for proxies that count them.
func (b *Bus) SetMembers(masters []int) {
	m := slices.Repeat(members{{down: true, continuity: continuity{resumedAt: never}}}, len(masters))
	for i, master := range masters {
		if master >= 0 {
			m[i] = b.links[master]
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.quorumInterrupted(b.now())
	b.members = m
	review(b, b.topics)
	go func(gap bool) { // the caller may hold a mutex that a callback needs
		defer b.release()
		b.mu.Lock()
		b.unlockAndReport(gap)
	}(before != b.quorumInterrupted(b.now()))
}
