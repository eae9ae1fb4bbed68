package pipeline

import (
	"slices"

	"redlock-proxy/internal/invariant"
)

// A job in the register may execute the jobs that wait for it, so that they share its round.
// They stay blocked meanwhile. Those that it does not execute start as usual.

// maxFollowers bounds the work of one round.
const maxFollowers = 256

// Job returns the job that was submitted.
func (s *Slot) Job() Job { return s.job }

// Followers extends a list of slots that wait only for s and for those before them in the list.
// s must be a running barrier. Its job may use their jobs until it completes.
func (s *Slot) Followers(list []*Slot) []*Slot {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	if len(s.waiters) == 0 || s.p.dead {
		return list
	}
	s.listed = true
	for _, f := range list {
		f.listed = true
	}
	list = s.appendFollowers(list)
	for i := 0; i < len(list); i++ {
		list = list[i].appendFollowers(list)
	}
	s.unlist()
	for _, f := range list {
		f.unlist()
	}
	return list
}

// appendFollowers appends the waiters whose blockers are now all listed. The mutex is held.
func (s *Slot) appendFollowers(list []*Slot) []*Slot {
	for _, w := range s.waiters {
		f := w.slot
		f.listedBlockers++
		waitsOnlyForListed := f.listedBlockers == f.blockers
		if !waitsOnlyForListed || f.listed || len(list) >= maxFollowers {
			continue
		}
		if f.job.Shares() && !f.overtakes() {
			f.listed, list = true, append(list, f)
		}
	}
	return list
}

// overtakes reports whether s relies on the masters to order it after an unlisted job. The
// register would not. The mutex is held.
func (s *Slot) overtakes() bool {
	return slices.ContainsFunc(s.keys, func(key slotKey) bool {
		if key.previous < s.p.head {
			return false
		}
		earlier := *s.p.at(key.previous)
		return !earlier.listed && (!earlier.ready || s.undecidedBefore(key) != nil)
	})
}

func (s *Slot) unlist() {
	s.listed = false
	for _, w := range s.waiters {
		w.slot.listedBlockers = 0
	}
}

// Executed reports that the job of s has executed a prefix of its followers. They count as
// started, and the caller must complete them.
func (s *Slot) Executed(followers []*Slot) {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	if invariant.Enabled {
		s.noteExecuted(followers)
	}
	for _, f := range followers {
		f.blockers, f.resume = 0, nil
		f.launched = true
		f.barrier = true
		f.requeued = true
	}
	started := func(w waiter) bool { return w.slot.blockers == 0 }
	s.waiters = slices.DeleteFunc(s.waiters, started)
	for _, f := range followers {
		f.waiters = slices.DeleteFunc(f.waiters, started)
	}
}
