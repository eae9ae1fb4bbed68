package grants

import (
	"bytes"
	"math/bits"
	"sync"
	"time"
)

const (
	shards  = 64
	maxSets = 64 // per shard
	ways    = 32 // entries per set
	sample  = 8  // entries considered for eviction
	free    = 0  // the tag of an unused entry
)

// shard is a set-associative cache. Unlike a map, it updates and evicts in place.
type shard struct {
	mu   sync.Mutex
	tags []byte // one byte of each entry's hash; the length is a power of two
	all  []entry
	_    [8]byte // fills the cache line
}

// entry is stored under the hash of its key, or under [Lock.superseded] once another token
// has the key. A superseded grant is kept to report its holder's overrun.
type entry struct {
	hash, token uint64
	Grant
	shared bool // an earlier grant of the key was not released
}

func (e *entry) isEmpty() bool { return e.ID == 0 && e.Expiry == 0 && e.Server == 0 && e.Holder == nil }

func (l Lock) superseded() uint64 { return l.Key ^ bits.RotateLeft64(l.Token, 1) }

// lapsed is the hash under which a copy of a key's last expired, unreleased grant is stored.
// A DEL names no token, so it cannot find a superseded grant.
func lapsed(key uint64) uint64 { return ^key }

func (s *shard) keepLapsed(old entry) {
	old.hash, old.Superseded = lapsed(old.hash), true
	e, _ := s.find(old.hash)
	if e == nil {
		e = s.insert(old.hash)
	}
	*e = old
}

// end estimates when the grant ends. The earliest is evicted first.
func (e *entry) end() time.Duration {
	if e.Superseded || e.Deleted {
		return max(e.Granted, e.Renewed)
	}
	return max(e.Expiry, e.Granted)
}

func tagOf(hash uint64) byte { return max(byte(hash>>56), free+1) }

// set returns the range of entries that may hold a hash.
func (s *shard) set(hash uint64) (from, to int) {
	if s.tags == nil {
		return 0, 0
	}
	from = int(hash/shards*ways) & (len(s.tags) - 1)
	return from, from + ways
}

func (s *shard) find(hash uint64) (e *entry, tag *byte) {
	for i, end := s.set(hash); ; i++ {
		n := bytes.IndexByte(s.tags[i:end], tagOf(hash))
		if n < 0 {
			return nil, nil
		}
		if i += n; s.all[i].hash == hash {
			return &s.all[i], &s.tags[i]
		}
	}
}

// supersede replaces the latest entry of a key, which may be nil, with that of l.
func (s *shard) supersede(latest *entry, latestTag *byte, l Lock) *entry {
	var grant Grant
	if e, tag := s.find(l.superseded()); e != nil {
		grant, *tag = e.Grant, free
	}
	shared := latest != nil && (latest.shared || latest.Unreleased() || latest.Holder != nil)
	if latest != nil {
		old := *latest
		old.hash = Lock{l.Key, old.token}.superseded()
		old.Superseded = true
		*latestTag = free
		if !old.isEmpty() {
			*s.insert(old.hash) = old
		}
	}
	e := s.insert(l.Key)
	e.token = l.Token
	e.Grant = grant
	e.shared = shared
	return e
}

// insert returns a new entry, of which only the hash is initialized.
func (s *shard) insert(hash uint64) *entry {
	i := s.vacancy(hash)
	s.all[i].hash, s.tags[i] = hash, tagOf(hash)
	return &s.all[i]
}

// vacancy returns the index for a new entry. It grows the shard, or picks a victim.
func (s *shard) vacancy(hash uint64) int {
	from, to := s.set(hash)
	if n := bytes.IndexByte(s.tags[from:to], free); n >= 0 {
		return from + n
	}
	if len(s.all) < maxSets*ways {
		s.grow()
		return s.vacancy(hash)
	}
	from += int(hash>>32%ways) &^ (sample - 1)
	victim := from
	for i := from + 1; i < from+sample; i++ {
		if s.all[i].end() < s.all[victim].end() {
			victim = i
		}
	}
	return victim
}

func (s *shard) grow() {
	tags, all := s.tags, s.all
	size := max(ways, 2*len(s.all))
	s.tags, s.all = make([]byte, size), make([]entry, size)
	for i, tag := range tags {
		if tag != free {
			*s.insert(all[i].hash) = all[i]
		}
	}
}
