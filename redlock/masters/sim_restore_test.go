package masters

import (
	"maps"
	"slices"
	"time"

	"redlock-proxy/redlock/masters/internal/stamp"
	"redlock-proxy/redlock/membership"
)

// This file has two faults of durable masters: overlapping restarts and restores from images.

// away restarts a durable master, which is down for some time.
func (m *simMaster) away(d time.Duration) {
	restartsDurable(m, nil)
	m.stopped = max(m.stopped, m.s.now+d)
}

// makeDurable has all masters persist every write.
func (s *sim) makeDurable() {
	for _, m := range s.masters {
		m.durable = true
	}
}

// someMembers returns at least n members, in random order.
func (s *sim) someMembers(n int) []*simMaster {
	members := slices.Clone(s.members())
	s.rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members[:n+s.rand.IntN(len(members)-n+1)]
}

// overlap restarts so many masters that, for a while, the rest are no quorum.
func (s *sim) overlap() {
	s.makeDurable()
	s.AfterFunc(s.stretched(300, 1200), func() {
		spread := s.stretched(300, 1800)
		together := s.now + spread + millis(100)
		for _, m := range s.someMembers(membership.EnoughPeers(len(s.members()))) {
			s.AfterFunc(time.Duration(s.rand.Int64N(int64(spread))), func() {
				if s.now < s.cfg.length {
					s.count.overlapped++
					m.away(together - s.now + s.stretched(0, 700))
				}
			})
		}
	})
}

// simImage is a snapshot of a master's machine.
type simImage struct {
	of      *simMaster
	entries map[string]entry
	stamp   stamp.Stamp
	id      membership.Identity
}

func (m *simMaster) image() simImage {
	return simImage{m, maps.Clone(m.store.entries), m.stamp(), m.id}
}

// restore starts a new process on the image's disk, after some downtime.
func (i simImage) restore(down time.Duration) {
	m := i.of
	m.s.count.restored++
	m.lose(func() {
		m.s.note("m%d goes back to its image with the stamp %v", m.index, i.stamp)
		m.empty()
		m.store.entries, m.durable = maps.Clone(i.entries), true
		m.restart()
		m.stopped += down
	})
}

// revert resumes the image's process, with its run_id but without its connections.
func (i simImage) revert(down time.Duration) {
	i.of.resumed = i.of.resumed || i.of.id != i.id
	i.restore(down)
	i.of.s.count.reverted++
	i.of.id = i.id
}

// noticeable reports whether every proxy has received a later stamp. A younger image is a known limit.
func (i simImage) noticeable() bool {
	return !slices.ContainsFunc(i.of.s.proxies, func(p *simProxy) bool {
		return p.away() || !i.stamp.Before(p.links[i.of.index].shown)
	})
}

// restoreSome takes images of some masters, and later puts them all back.
func (s *sim) restoreSome() {
	s.makeDurable()
	s.AfterFunc(s.stretched(0, 900), func() {
		var images []simImage
		for _, m := range s.someMembers(1) {
			images = append(images, m.image())
		}
		due := s.now + s.stretched(200, 2000)
		ready := func() bool {
			return s.now >= due && s.now < s.cfg.length && !slices.ContainsFunc(images, func(i simImage) bool { return !i.noticeable() })
		}
		s.poll(millis(20), ready, func() {
			for _, i := range images {
				[]func(time.Duration){i.restore, i.revert}[s.rand.IntN(2)](s.stretched(0, 300))
			}
		})
	})
}

// checkSetback fails if an honest master is taken for a restored one.
func (l *simLink) checkSetback() {
	if l.up() && l.u.conn.facts.setback.serial > 0 && !l.master.lostData && l.s.count.moved == 0 && l.s.cfg.converges {
		l.s.fault("p%d reports that the data of m%d went back", l.proxy.slot, l.master.index)
	}
}
