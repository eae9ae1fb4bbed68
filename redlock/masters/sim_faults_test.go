package masters

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock/membership"
)

// misbehave does something a real master does sometimes, and comes again.
func (m *simMaster) misbehave() {
	s := m.s
	if s.calm() {
		return
	}
	switch x := s.rand.Float64(); {
	case s.cfg.flushes && x < 0.5:
		m.lose(m.flush)
	case x < 0.32:
		d := s.stretched(5, 400)
		s.note("m%d stopped for %v", m.index, d)
		m.stopped = max(m.stopped, s.now+d)
	case x < 0.55 && len(m.links) > 0:
		l := m.links[s.rand.IntN(len(m.links))]
		d := s.stretched(1, 600)
		if s.chance(0.1) {
			d *= 3 // longer than an answer is waited for
		}
		s.note("m%d p%d partitioned for %v", m.index, l.proxy.slot, d)
		l.blocked = max(l.blocked, s.now+d)
	case x < 0.74 && len(m.links) > 0:
		m.links[s.rand.IntN(len(m.links))].fail()
	case x < 0.88:
		m.fail()
	case x < 0.91 && s.cfg.steps:
		m.lose(m.stepClock)
	}
	next := s.stretched(50, 2500)
	if s.cfg.flushes {
		next /= 4
	}
	if s.cfg.far {
		next *= 4 // a horizon is measured only while all masters vote
	}
	s.AfterFunc(next, m.misbehave)
}

// fail loses some or all of what the master has, or might have.
func (m *simMaster) fail() {
	switch x := m.s.rand.Float64(); {
	case x < 0.3:
		m.lose(m.restartEmpty)
	case x < 0.6 && m.durable:
		m.restartWhole()
	case x < 0.6:
		m.lose(m.restartBehind)
	case x < 0.75:
		m.lose(m.promote)
	case x < 0.85:
		m.demote()
	default:
		m.lose(m.flush)
	}
}

// calamity is many masters that fail at once.
func (s *sim) calamity() {
	if s.calm() {
		return
	}
	n := len(s.masters)
	if s.chance(0.5) {
		n = n/2 + 1
	}
	s.note("calamity for %d masters", n)
	for _, i := range s.rand.Perm(len(s.masters))[:n] {
		m := s.masters[i]
		switch s.rand.IntN(3) {
		case 0:
			m.lose(m.flush)
		case 1:
			m.lose(m.restartEmpty)
		default:
			m.lose(m.restartBehind)
		}
	}
	s.AfterFunc(s.stretched(1200, 2500), s.calamity)
}

// death ends a proxy; another one takes its place, which knows nothing.
func (s *sim) death() {
	if s.calm() {
		return
	}
	s.AfterFunc(s.stretched(200, 2500), s.death)
	slot := s.rand.IntN(len(s.proxies))
	if p := s.proxies[slot]; p.away() || s.majorityLost() {
		return // what it remembers may be all there is
	} else {
		p.die()
	}
	s.revive(slot)
}

func (s *sim) revive(slot int) {
	// Whoever starts a process anew takes longer than an op timeout.
	s.AfterFunc(s.timeout()+s.between(10, 450), func() {
		if s.majorityLost() && !s.calm() {
			s.revive(slot)
			return
		}
		p := newSimProxy(s, slot)
		if slot == len(s.proxies) {
			s.proxies = append(s.proxies, nil)
		}
		s.proxies[slot] = p
		s.note("p%d starts anew", slot)
		for _, l := range p.links {
			l.connect()
		}
	})
}

// lose has a master lose something.
func (m *simMaster) lose(how func()) {
	s := m.s
	m.forgot = max(m.forgot, s.now+time.Duration(m.horizonTTL())*time.Millisecond)
	if !m.lost {
		m.lostSerial = m.admitted().Serial
	}
	m.lost, m.changed = true, s.now
	before := m.liveEntries()
	how()
	if !reflect.DeepEqual(before, m.liveEntries()) {
		m.noteDataLoss()
		s.end.noteRestartBesidePlaceholders(m, expected.StackedPlaceholders)
		s.end.lostRollbacks(m, before)
		s.lostWitnesses()
		s.noteLostCounters()
	}
}

func (m *simMaster) liveEntries() map[string]entry {
	live := maps.Clone(m.store.entries)
	maps.DeleteFunc(live, func(_ string, e entry) bool { return e.expired(m.wall()) })
	return live
}

func (m *simMaster) noteDataLoss() {
	m.s.note("m%d has lost data", m.index)
	m.lacksData, m.lostData = true, true
}

// noQuorumWithout reports whether every quorum includes a master for which a condition holds.
func (s *sim) noQuorumWithout(condition func(*simMaster) bool) bool {
	members := s.members()
	return len(slices.DeleteFunc(slices.Clone(members), condition)) <= len(members)/2
}

// quorumLostData reports whether no majority has kept its data throughout the schedule.
func (s *sim) quorumLostData() bool {
	return s.noQuorumWithout(func(m *simMaster) bool { return m.lostData })
}

// majorityLost reports whether a majority has lost something and was not
// admitted again since.
func (s *sim) majorityLost() bool {
	n, members := 0, s.members()
	for _, m := range members {
		if m.lost || m.split() {
			n++
		}
	}
	return n > len(members)/2
}

// admitted is the admission in force by the master's own record.
func (m *simMaster) admitted() membership.Admission {
	config := membership.Config{Name: simQuorum, Parsed: &m.s.parsed}
	r, err := config.Parse(m.record())
	if err != nil {
		return membership.Admission{}
	}
	return r.Own()
}

func (m *simMaster) flush() {
	m.s.note("m%d FLUSHALL", m.index)
	m.empty()
}

func (m *simMaster) restartEmpty() {
	m.s.note("m%d restarts empty", m.index)
	m.empty()
	m.restart()
}

// restartWhole is the restart of a master that persists every write.
func (m *simMaster) restartWhole() {
	m.s.note("m%d restarts with all of its data", m.index)
	m.restart()
}

// restartBehind is the restart of one that does not: it lost the last writes.
func (m *simMaster) restartBehind() {
	lag := m.s.between(0, 300)
	m.s.note("m%d restarts with its data of %v ago", m.index, lag)
	m.rollBack(m.s.now - lag)
	m.durable = false
	m.restart()
}

// restart begins a new life. What was answered may still be on its way; what
// arrives now reaches nobody.
func (m *simMaster) restart() {
	m.newLife()
	m.restarts, m.restartedAt = m.restarts+1, m.s.now
	m.overruled = m.admissionOverruled()
	m.stopped, m.replica = m.s.now, false
	m.broken()
}

// broken breaks all connections: the proxies notice now or a little later.
func (m *simMaster) broken() {
	for _, l := range m.links {
		generation := l.generation
		if m.s.chance(0.5) {
			l.fail()
			continue
		}
		m.s.AfterFunc(m.s.between(0, 50), func() {
			if l.generation == generation {
				l.fail()
			}
		})
	}
}

// promote puts another server in the master's place: a replica, behind by
// some milliseconds.
func (m *simMaster) promote() {
	lag := m.s.between(0, 200)
	m.s.count.promoted++
	m.s.note("m%d is replaced by its replica of %v ago", m.index, lag)
	m.rollBack(m.s.now - lag)
	m.promoted = true
	m.newClock()
	m.offset += m.s.between(-20, 20)
	m.restart()
}

// demote makes the same process the replica of its own replica, which is
// behind, and a master again, with the replica's data.
func (m *simMaster) demote() {
	s, life, lag := m.s, m.lives, m.s.between(0, 200)
	s.count.demoted++
	s.note("m%d becomes a replica of its replica of %v ago", m.index, lag)
	m.replica, m.promoted = true, true
	behind := s.now - lag
	s.AfterFunc(s.between(0, 150), func() {
		if m.lives != life || !m.replica {
			return
		}
		m.lose(func() {
			s.note("m%d is a master again", m.index)
			m.rollBack(behind)
			m.replica = false
			m.newReplication()
			if s.chance(0.5) {
				m.broken()
			}
		})
	})
}

func (m *simMaster) stepClock() {
	by := m.s.between(-2000, 2000)
	m.s.count.steps++
	m.s.note("m%d's clock steps by %v", m.index, by)
	m.offset += by
	m.step += by
}
