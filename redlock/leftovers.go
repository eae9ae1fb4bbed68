package redlock

import (
	"maps"
	"slices"
	"sync"

	"redlock-proxy/redlock/internal/chains"
	"redlock-proxy/redlock/membership"
)

// A master that returns after missing releases still holds those locks, and the resync of another
// master would give them a majority. Repair needs three reads, a timeout apart, to tell such a
// leftover from an acquire or release in flight. The releasing proxy knows better, so it remembers
// its final releases for as long as the master is away, and removes their copies when it returns.
//
// This file is that backlog, and leftovers_key.go has the conditions for a removal. It is best
// effort: every key is also in the repair backlog.

const (
	leftoverReleases = 1 << 16 // per master
	leftoversPerKey  = 16      // the earliest, because a leftover keeps later grants out
	leftoverTries    = 3       // checks of a key in which too few masters answer
)

// leftovers is the backlog of missed releases.
type leftovers struct {
	mu       sync.Mutex
	byMaster map[int]*missedReleases
	running  bool
}

// missedReleases is the backlog of one master.
type missedReleases struct {
	keys  map[string]leftover
	count int // of releases
}

// leftover is what a master may still hold at one key.
type leftover struct {
	grants []releasedGrant
	tries  int
	end    int64 // the expiry of a copy without a grant ID at the previous check, or 0
}

type releasedGrant struct {
	lock uint64 // see [Quorum.lockNumber]
	id   GrantID
}

// noteLeftovers adds a final release to the backlogs of the masters that did not answer it.
// All masters have voted, or the round is no release.
func (q *Quorum) noteLeftovers(r *round) {
	if r.class != classDelete || !r.final {
		return
	}
	if q.off.Heal || q.off.Released || q.off.Leftovers {
		return
	}
	for k := range r.table.Keys() {
		p := r.table.Part(k)
		if !p.HasToken || p.Mine.Effect != Delete {
			continue
		}
		if p.ID <= anonymous && !q.unique(p.Key) {
			continue // neither an ID nor a unique token tells the released grant from the next one
		}
		for place, master := range r.voters.Masters {
			if master != membership.Nobody && r.votes[place].Status != Answered {
				q.addLeftover(master, p.Key, leftover{grants: []releasedGrant{{q.lockNumber(p.Key, p.Token), p.ID}}})
			}
		}
	}
}

// addLeftover merges an entry into a master's backlog, if there is room.
func (q *Quorum) addLeftover(master int, key []byte, x leftover) {
	l := &q.healing.leftovers
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.running {
		l.running, l.byMaster = true, map[int]*missedReleases{}
		q.scheduleLeftovers()
	}
	m := l.byMaster[master]
	if m == nil {
		m = &missedReleases{keys: map[string]leftover{}}
		l.byMaster[master] = m
	}
	if known := m.keys[string(key)].grants; m.count < leftoverReleases && len(known) < leftoversPerKey {
		m.count += len(x.grants)
		x.grants = append(x.grants, known...)
		m.keys[string(key)] = x
	}
}

func (q *Quorum) scheduleLeftovers() {
	q.clock.AfterFunc(q.times.LeftoverCheck(q.latency.Get()), q.checkLeftovers)
}

// checkLeftovers checks the masters that are back, and runs again until the backlog is empty.
func (q *Quorum) checkLeftovers() {
	checks := q.dueLeftovers()
	chains.Run(len(checks), max(looksAtOnce, len(checks)/looksEach), func(i int, next func()) { checks[i].start(q, next) }, func() {
		l := &q.healing.leftovers
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.running = len(l.byMaster) > 0; l.running {
			q.scheduleLeftovers()
		}
	})
}

// dueLeftovers takes the backlogs of the masters that vote, and drops those of former members.
func (q *Quorum) dueLeftovers() (checks []*leftoverCheck) {
	p := q.NewPoll()
	up := p.Up()
	for master := range q.masters {
		switch place := slices.Index(p.voters.Masters, master); {
		case place < 0:
			q.healing.leftovers.take(master)
		case up.Has(place) && size(up) > p.voters.Need(): // a check needs a quorum of other masters
			keys := q.healing.leftovers.take(master)
			for _, key := range slices.Sorted(maps.Keys(keys)) { // the simulation needs a fixed order
				checks = append(checks, &leftoverCheck{leftover: keys[key], master: master, key: []byte(key)})
			}
		}
	}
	return checks
}

func (l *leftovers) take(master int) map[string]leftover {
	l.mu.Lock()
	defer l.mu.Unlock()
	m := l.byMaster[master]
	if m == nil {
		return nil
	}
	delete(l.byMaster, master)
	return m.keys
}
