package keystore

import (
	"math"
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
)

// untidy is the backlog of [Store.Tidy]. The scrub finds what does not fit or fails.
type untidy struct {
	mu      sync.Mutex
	keys    map[string]time.Duration // see queueTidy
	running bool
}

const (
	maxUntidy  = 1 << 16
	tidyAtOnce = 64  // groups
	tidyKeys   = 256 // per round, during which a master serves nobody else
	keptNotes  = 256 // per group for an absent master, because every write sends them all
)

// Tidy cleans up around a key in the background. It adopts or discards the copies there, cuts
// its freeze and notes to what is needed, and resolves a stalled transaction in its group.
func (s *Store) Tidy(key []byte) { s.queueTidy(key, s.now()) }

// TidySoon is Tidy for a caller that waits for the result, such as a resync. It ignores tidyAfter.
func (s *Store) TidySoon(key []byte) { s.queueTidy(key, math.MinInt64) }

// tidyAfter is how many write latencies a cleanup waits, unless the backlog is half full. Its
// writes would compete with the transactions that caused it.
const tidyAfter = 32

// queueTidy adds a key to the backlog. Its wait counts from the earliest time given.
func (s *Store) queueTidy(key []byte, since time.Duration) {
	u := &s.untidy
	u.mu.Lock()
	defer u.mu.Unlock()
	if s.Stage() < stage.Converting || len(u.keys) >= maxUntidy {
		return
	}
	if u.keys == nil {
		u.keys = map[string]time.Duration{}
	}
	if earlier, queued := u.keys[string(key)]; queued {
		since = min(since, earlier)
	}
	if u.keys[string(key)] = since; !u.running {
		u.running = true
		s.r.Clock.AfterFunc(s.times.TwoRounds(), s.tidyBacklog)
	}
}

func (s *Store) tidyBacklog() {
	u := &s.untidy
	u.mu.Lock()
	names := u.keys
	u.keys, u.running = nil, len(names) > 0
	u.mu.Unlock()
	keys, due := keyMap{}, s.now()-tidyAfter*s.writes.Get()
	for name, since := range names {
		if since > due && len(names) < maxUntidy/2 {
			s.queueTidy([]byte(name), since)
		} else {
			keys.add([]byte(name))
		}
	}
	if len(names) > 0 {
		s.tidyGroups(keys, keys.groups())
	}
}

func (s *Store) tidyGroups(keys keyMap, groups []string) {
	if len(groups) == 0 {
		groups = keys.groups()
	}
	n := min(len(groups), tidyAtOnce)
	if n == 0 {
		s.r.Clock.AfterFunc(s.times.TwoRounds(), s.tidyBacklog)
		return
	}
	s.each(n, func(i int, next func()) {
		s.tidyGroup([]byte(groups[i]), keys.take(groups[i], tidyKeys), next)
	}, func() { s.tidyGroups(keys, groups[n:]) })
}

func (s *Store) tidyGroup(name []byte, keys [][]byte, done func()) {
	began := s.now()
	s.takeCensus(name, keys, func(clean map[string]bool) {
		gone := func(n *note) bool { // the census says nothing about a later grant, whose note may have aged in transit
			return clean[string(n.Key)] && n.Age > (s.now()-began).Milliseconds()+s.margin(adoptedTTL) || s.r.Off.Census
		}
		op := &register.Op{Group: name, Keys: keys, Alone: true}
		s.submit(op, func(g *group) register.Result { return g.tidy(keys, gone) }, func(r register.Result, _ error) {
			if left, ok := r.Reply.(*leftovers); ok {
				s.clear(name, left)
			}
			done()
		})
	})
}

// leftovers is what remains to be done once a tidied value is chosen.
type leftovers struct {
	copies []redlock.Grant
	meta   metadata
}

// tidy is a step that replies with *leftovers. It must have the turn to itself, so that no
// freeze is cut for a write that is not chosen yet. gone reports whether no master has a copy.
func (g *group) tidy(keys [][]byte, gone func(*note) bool) register.Result {
	left, margin := &leftovers{meta: g.meta}, g.s.times.NoteMargin().Milliseconds()
	kept := countLasting(g.meta.Notes, margin)
	for i := range g.meta.Notes {
		n := &g.meta.Notes[i]
		if !g.view.Names(n.Key) {
			continue
		}
		switch shown := slices.IndexFunc(g.view.Grants, func(grant register.Grant) bool { return n.names(grant.Grant) }); {
		case shown >= 0:
			g.s.Tidy(n.Key)
			// A release that is under way counts the copies of an unadopted grant.
			if n.Adopted || n.Age > g.s.times.TwoRounds().Milliseconds() {
				left.copies = append(left.copies, g.view.Grants[shown].Grant)
			}
		case n.left() > margin && (gone(n) || kept > keptNotes):
			n.Life = n.Age + margin
			kept--
		}
	}
	first := len(g.frozen)
	for _, key := range keys {
		if g.excluded[string(key)] == nil {
			g.freeze(key)
		}
	}
	for i := first; i < len(g.frozen); i++ {
		g.frozen[i].Cut = true
	}
	return changed(left)
}

func (s *Store) clear(group []byte, left *leftovers) {
	for _, grant := range left.copies {
		s.q.Discard(grant)
	}
	if in := left.meta.Intent; in != nil && !s.runs(in) {
		s.await(string(group), in, func() {})
	}
	for _, c := range left.meta.Commits {
		s.r.Clock.AfterFunc(s.times.IntentLease(s.writes.Get()), func() { s.complete(group, c, func([]register.Result, error) {}) })
	}
}
