package status

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"
)

// contended counts the acquires that were denied, by key, for the keys that are
// denied most. It is a sketch: a fixed number of places in sets, where a new key
// takes over the place of the one with the least denials in its set, and the
// count with it (the "space-saving" of Metwally, Agrawal and El Abbadi), so that
// a key that is denied often is never missed. What it may be counted too much for
// is known.
//
// It looks back one to two minutes: a set keeps the counts of this minute and of
// the one before.
type contended [contendedSets]contendedSet

const (
	contendedSets   = 64
	contendedPlaces = 8
	contendedPeriod = time.Minute
)

type contendedSet struct {
	mu     sync.Mutex
	began  time.Time // of the present minute
	counts [2][contendedPlaces]denied
}

// denied is a place: a key and how often it was denied.
type denied struct {
	hash    uint64
	digest  uint64 // see digestOf
	count   uint64
	surplus uint64 // of count, what may belong to other keys
	clients uint64 // a bit for each, by the id of the connection
	db      int
	length  int                   // of key
	key     [maxShownKey + 1]byte // the extra byte shows that it was truncated
}

// deny counts a denial. It does not allocate.
func (c *contended) deny(hash uint64, db int, key []byte, now time.Time, client int64) {
	s := &c[hash%contendedSets]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(now)
	least := &s.counts[0][0]
	for i := range s.counts[0] {
		d := &s.counts[0][i]
		if d.count > 0 && d.hash == hash {
			d.count++
			d.clients |= 1 << (client % 64)
			return
		}
		if d.count < least.count {
			least = d
		}
	}
	*least = denied{hash: hash, digest: digestOf(key), count: least.count + 1, surplus: least.count, clients: 1 << (client % 64), db: db}
	least.length = copy(least.key[:], key)
}

// digestOf distinguishes keys that are shortened to the same name. Unlike the sketch's hash, it is
// equal on all proxies, so it must not change between releases. It is 0 for a key that is shown in full.
func digestOf(key []byte) uint64 {
	if len(key) <= maxShownKey {
		return 0
	}
	return xxh3.Hash(key)
}

// advance begins a new minute when the present one is over.
func (s *contendedSet) advance(now time.Time) {
	switch past := now.Sub(s.began); {
	case past < contendedPeriod:
		return
	case past < 2*contendedPeriod:
		s.counts[1] = s.counts[0]
		s.began = s.began.Add(contendedPeriod)
	default:
		s.counts[1] = [contendedPlaces]denied{}
		s.began = now
	}
	s.counts[0] = [contendedPlaces]denied{}
}

// contendedCount is what was counted of one key.
type contendedCount struct {
	DB      int
	Key     string // its beginning, quoted
	Count   uint64 // denied acquires in the last one to two minutes, at most
	Surplus uint64 // Count less this is the least it can be
	Clients uint64 // see denied
	Digest  uint64 `json:",omitzero"` // see digestOf
}

func (k *contendedCount) id() wantedKey { return wantedKey{k.DB, k.Key, k.Digest} }

// waiting is about how many clients were denied it: ids follow each other, so that a
// few rarely share a bit. With 64 it may be more.
func (k *contendedCount) waiting() int { return bits.OnesCount64(k.Clients) }

// top returns the keys that were denied most, the first n.
func (c *contended) top(n int, now time.Time) (all []contendedCount) {
	for i := range c {
		c[i].mu.Lock()
		c[i].advance(now)
		counts := slices.Concat(c[i].counts[0][:], c[i].counts[1][:])
		c[i].mu.Unlock()
		for _, d := range counts {
			if d.count > 0 {
				all = append(all, contendedCount{d.db, quote(string(shown(d.key[:d.length]))), d.count, d.surplus, d.clients, d.digest})
			}
		}
	}
	return mostContended(all, n)
}

// mostContended adds up the counts of each key, and returns the n largest.
func mostContended(counts []contendedCount, n int) []contendedCount {
	sums := map[wantedKey]contendedCount{}
	for _, k := range counts {
		sum := sums[k.id()]
		sums[k.id()] = contendedCount{k.DB, k.Key, sum.Count + k.Count, sum.Surplus + k.Surplus, sum.Clients | k.Clients, k.Digest}
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b contendedCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Key, b.Key), cmp.Compare(a.DB, b.DB), cmp.Compare(a.Digest, b.Digest))
	})[:min(n, len(sums))]
}
