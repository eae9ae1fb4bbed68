package pipeline

import (
	"iter"
	"slices"
)

// A script may name a key that most of its calls never use. Such a key is tentative. A job runs ahead
// on it if the job before it has the key as tentative too: it does not wait for that job, and must
// not use the key. If it needs the key after all, [Slot.RestartInOrder] puts it back in order.
//
// A job that does not run ahead waits for all earlier jobs on the key, so it may use the key at once.
// No job waits for a later one, so there is no deadlock.

// maxTentative is how many of a slot's first keys can be tentative. They are searched under the mutex.
const maxTentative = 32

// AddTentativeKey declares a key that a job may use. Call it after the keys of the job's first step have been
// added, and before Submit. The job must be a barrier, and must ask [Slot.RunsAheadOn] before it uses any further key.
func (s *Slot) AddTentativeKey(db int, key []byte) {
	s.keys = append(s.keys, slotKey{hash: hashOf(db, key), tentative: len(s.keys) < maxTentative})
}

// RunsAhead reports whether the job must not use some key. Only the submitted job may call it.
func (s *Slot) RunsAhead() bool {
	return slices.ContainsFunc(s.keys, func(k slotKey) bool { return k.ahead })
}

// RunsAheadOn reports whether the job must not use a key. Only the submitted job may call it.
func (s *Slot) RunsAheadOn(db int, key []byte) bool { return s.tentativeKey(hashOf(db, key)).ahead }

// RestartInOrder is Restart for a job that needs a key on which it has run ahead. It first waits for
// the earlier jobs on all of its keys. The job may then continue on either engine.
func (s *Slot) RestartInOrder(start func()) {
	if !s.deferRestart(start, true) {
		s.Restart(start)
	}
}

// tentativeKey returns the slot's first entry for a key if that is tentative, and a zero value otherwise.
func (s *Slot) tentativeKey(hash uint64) slotKey {
	first := s.keys[:min(len(s.keys), maxTentative)]
	if i := slices.IndexFunc(first, func(k slotKey) bool { return k.hash == hash }); i >= 0 && first[i].tentative {
		return first[i]
	}
	return slotKey{}
}

// overtaken yields the earlier slots on a key that may still run although s has completed. The mutex is held.
func (s *Slot) overtaken(hash uint64) iter.Seq[*Slot] {
	return func(yield func(*Slot) bool) {
		p := s.p
		for key := s.tentativeKey(hash); key.ahead && key.previous >= p.head && !p.dead; { // a dead pipeline reuses sequence numbers
			earlier := *p.at(key.previous)
			if !yield(earlier) {
				return
			}
			key = earlier.tentativeKey(hash)
		}
	}
}
