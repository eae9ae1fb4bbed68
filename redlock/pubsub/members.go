package pubsub

import (
	"slices"

	"redlock-proxy/redlock/dial"
)

// members are the links whose answers count. The slice is never modified.
type members []*link

func (m members) need() int        { return len(m)/2 + 1 }
func (m members) has(l *link) bool { return slices.Contains(m, l) }

// SetMembers sets the masters that form the quorum, by their index in [Open]. A negative index is
// a member that this proxy does not list. At first, all masters are members. The others still
// carry messages, because another proxy may count them.
func (b *Bus) SetMembers(masters []int) {
	m := make(members, len(masters))
	for i, master := range masters {
		if master >= 0 {
			m[i] = b.links[master]
		} else { // a link that is down for good
			m[i] = &link{bus: b, place: -1, addr: &dial.Addr{Address: "a member"}, down: true, continuity: continuity{resumedAt: never}}
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.quorumInterrupted(b.now())
	b.members = m
	gap := before != b.quorumInterrupted(b.now())
	go func() { // the caller may hold a mutex that a callback needs
		if gap {
			b.reportGap()
		}
		b.release()
	}()
}
