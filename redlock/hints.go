package redlock

import (
	"sync"
	"time"
)

const (
	hintShards    = 64
	hintsPerShard = 1792 // 114,688 per database, about 3 MB; fills a map of 2,048 slots
	hintSample    = 8    // entries considered for eviction
)

// hints are the IDs of the grants that this proxy has granted or extended, by lockNumber.
// They save a release or an extend its first round. A missing or wrong hint is safe.
type hints [hintShards]struct {
	mu     sync.Mutex
	grants map[uint64]hint
}

type hint struct {
	id     GrantID
	expiry time.Duration // Clock time
}

// get returns the hint for a lock, or 0, and optionally removes it.
func (h *hints) get(lock uint64, remove bool) GrantID {
	s := &h[lock%hintShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	id := s.grants[lock].id
	if remove {
		delete(s.grants, lock)
	}
	return id
}

func (h *hints) put(lock uint64, x hint) {
	s := &h[lock%hintShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.grants == nil {
		s.grants = make(map[uint64]hint)
	}
	if s.grants[lock] = x; len(s.grants) > hintsPerShard {
		delete(s.grants, firstToExpire(s.grants))
	}
}

// firstToExpire samples a few hints, as Redis does for volatile-ttl.
func firstToExpire(grants map[uint64]hint) (victim uint64) {
	seen, expiry := 0, time.Duration(0)
	for lock, x := range grants {
		if seen == 0 || x.expiry < expiry {
			victim, expiry = lock, x.expiry
		}
		if seen++; seen == hintSample {
			break
		}
	}
	return victim
}

// noteGrant records the grant that a successful round left on master i and on a quorum.
func (r *round) noteGrant(i int) {
	q := r.o.q
	for k := range r.table.Keys() {
		value, id := r.left(i, k)
		if id == 0 {
			continue
		}
		ttl := min(max(r.leafOf(i, k).TTL, r.saw(i, k).TTL), MaxLife.Milliseconds())
		q.hints.put(q.lockNumber(r.table.key(k), value), hint{id, r.started + time.Duration(ttl)*time.Millisecond})
	}
}

// dropHints forgets the round's targets after a split vote. A client that retries "set, or
// extend if mine" would otherwise keep a minority copy alive, and block the key with it.
func (r *round) dropHints() {
	for k := range r.table.Keys() {
		if p := r.table.Part(k); p.HasToken {
			r.o.q.hints.get(r.o.q.lockNumber(p.Key, p.Token), true)
		}
	}
}
