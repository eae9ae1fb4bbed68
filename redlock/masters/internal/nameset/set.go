// Package nameset lets a scan of several masters visit each key once.
package nameset

import (
	"hash/maphash"
	"redlock-proxy/internal/prefetch"
	"sync"
)

// maxSlots limits a Set to 16 MB, or 1.8 million names.
const maxSlots = 1 << 21

// Set filters out repeated key names in bounded memory. Once it is full, new names
// pass every time. It stores randomly keyed 64-bit hashes, so it mistakes a new name for a
// repeat with a probability below 1e-13. It is safe for concurrent use.
type Set struct {
	mu    sync.Mutex
	seed  maphash.Seed
	slots []uint64 // open addressing; 0 is free
	used  int
	free  func()
}

// New returns an empty set.
func New() *Set {
	s := &Set{seed: maphash.MakeSeed()}
	s.slots, s.free = allocSlots(32)
	return s
}

// Close frees the set, which must not be used afterwards.
func (s *Set) Close() {
	s.free()
	s.slots = nil
}

// Filter removes the names that the set contains, and adds the others to it.
func (s *Set) Filter(names []string) []string {
	hashes := make([]uint64, len(names))
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, name := range names {
		hashes[i] = max(maphash.String(s.seed, name), 1)
		prefetch.Value(s.slot(hashes[i]))
	}
	fresh := names[:0]
	for i, hash := range hashes {
		if s.add(hash) {
			fresh = append(fresh, names[i])
		}
	}
	return fresh
}

// add reports whether a hash is new, and stores it if there is room.
func (s *Set) add(hash uint64) bool {
	if s.full() && len(s.slots) < maxSlots {
		s.grow()
	}
	slot := s.find(hash)
	if *slot == hash {
		return false
	}
	if !s.full() {
		*slot = hash
		s.used++
	}
	return true
}

func (s *Set) full() bool { return s.used >= len(s.slots)/8*7 }

func (s *Set) grow() {
	old := s.slots
	defer s.free()
	s.slots, s.free = allocSlots(min(16*len(old), maxSlots))
	for _, hash := range old {
		if hash != 0 {
			*s.find(hash) = hash
		}
	}
}

func (s *Set) slot(i uint64) *uint64 { return &s.slots[i&uint64(len(s.slots)-1)] }

// find returns the slot that holds a hash, or else the free slot for it.
func (s *Set) find(hash uint64) *uint64 {
	for i := hash; ; i++ {
		if slot := s.slot(i); *slot == hash || *slot == 0 {
			return slot
		}
	}
}
