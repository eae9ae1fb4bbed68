package redlock

import (
	"bytes"
	"hash/maphash"
	"maps"
	"math/bits"
	"time"

	"redlock-proxy/redlock/membership"
)

// A released lock must stay released. But a master may have missed the release, and then
// what it holds is a majority again together with one more copy: one that was late, or
// one that somebody has made of it, to heal a master or to refill one that restarted.
// What masters hold does not tell that from a lock that is held. Who has released it can
// tell, so its proxy sees to it that this master has it no more: it sends the release once
// more if that came too late. If there was no answer, it remembers for a while who has
// missed it. What only such masters hold is left from the release, and goes as soon as
// all have been heard. If others hold it, or may, the token may have been used again. So may
// it if our clock has stood still since: nobody knows here how long ago the release was.

// forgetsRelease is after how long what is left is taken for a lock again: so long a token
// without a grant ID has to rest before it is used through another proxy.
const forgetsRelease = 1400 * time.Millisecond

// released is a lock that was released, and that masters may still hold.
type released struct {
	at     time.Duration     // Clock time
	missed membership.Bitset // by these masters
}

// lockNumber tells a key with a token from others.
func (q *Quorum) lockNumber(key, token []byte) uint64 {
	return maphash.Bytes(q.unanswered.seed, key) ^ bits.RotateLeft64(maphash.Bytes(q.unanswered.seed, token), 1)
}

// remember sees to it that masters hear of a release that have missed it, unless the token
// was sent again since. All masters have voted, or it is no release.
func (q *Quorum) remember(r *round) {
	s, missed := &r.table, membership.Bitset(0)
	if r.class != classDelete || !s.HasToken || s.TTLAtMost != 0 || len(s.And) > 0 || r.started < q.stood() || q.off.Released {
		return
	}
	for i, master := range r.voters.Masters {
		if r.votes[i].Status != Answered && master != membership.Nobody {
			missed.Set(master)
		}
	}
	if missed == 0 {
		return
	}
	b := q.bucket(s.Key)
	b.mu.Lock()
	defer b.mu.Unlock()
	q.forgetReleases(b)
	if s.ID > anonymous { // an ID is never used again
		b.released[uint64(s.ID)^q.lockNumber(s.Key, s.Token)] = released{r.started, missed}
	}
	if b.acquires.mayCreate(s.Key, s.Token, r.started) {
		return
	}
	b.released[q.lockNumber(s.Key, s.Token)] = released{r.started, missed}
	for i, master := range r.voters.Masters {
		// A retargeted release may have spent its time queued behind its own first round.
		queued := r != &r.o.first && r.votes[i].Status == Unsent && master != membership.Nobody
		if r.votes[i].Status == Failed || queued { // it is sent in the order of what uses the key
			q.sendSide(&Call{Table: removalOf(s.Key, s.Token, s.ID), Deadline: r.started + 2*q.opTimeout, index: int32(master), side: func(Answer) {}})
		}
	}
}

// forgetReleases forgets, now and then, those of a bucket that may be too long ago.
func (q *Quorum) forgetReleases(b *bucket) {
	switch now := q.clock.Now(); {
	case b.released == nil:
		b.released = make(map[uint64]released)
	case now > b.swept+forgetsRelease:
		b.swept = now
		maps.DeleteFunc(b.released, func(_ uint64, x released) bool { return q.isLongAgo(x) })
	}
}

func (q *Quorum) isLongAgo(x released) bool {
	return q.clock.Now() > x.at+forgetsRelease || x.at < q.stood()
}

// missedRelease returns the masters that have missed the release of a lock.
func (q *Quorum) missedRelease(key []byte, token string, id GrantID) membership.Bitset {
	b := q.bucket(key)
	b.mu.Lock()
	defer b.mu.Unlock()
	if x := b.released[uint64(id)^q.lockNumber(key, []byte(token))]; !q.isLongAgo(x) {
		return x.missed
	}
	return 0
}

// mayCreate reports whether a round of a list may give a key this value that began at a time
// or after it: what took the lock may still be on its way to a master that hangs.
func (l *listing) mayCreate(key, value []byte, since time.Duration) bool {
	for ; l != nil; l = l.next {
		if l.r.started >= since && bytes.Equal(l.r.table.key(l.k), key) && l.r.mayCreate(l.k, value) {
			return true
		}
	}
	return false
}

// reuse forgets the release of a lock whose key a round may give the same token.
func (q *Quorum) reuse(b *bucket, r *round, k int) {
	p := r.table.Part(k)
	for _, l := range [...]*Leaf{&p.Absent, &p.Mine, &r.table.Other, &r.table.Wrong} {
		if l.Effect == Set {
			delete(b.released, q.lockNumber(p.Key, l.Value))
		}
	}
}
