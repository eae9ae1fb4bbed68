package pipeline

import (
	"slices"

	"redlock-proxy/internal/invariant"
)

// Submit attaches a job to the last slot and starts it as soon as key order allows. A job
// that may need a second round must set barrier, which makes later jobs on its keys wait
// until it completes. Reader only.
func (s *Slot) Submit(job Job, barrier bool) {
	p := s.p
	s.job, s.barrier = job, barrier
	p.lastJob.Store(max(s.seq, p.lastJob.Load())) // a dead pipeline reuses sequence numbers
	if p.alive.Err() != nil {
		return // the final replies may not cover this job
	}
	if p.sequence(s) {
		if invariant.Enabled {
			s.history.started = true
		}
		p.critical, s.launched = true, true
		job.Start(false)
		p.critical = false
	}
}

// Restart calls start, which may replace the job's operations; the pipeline does not touch
// the job meanwhile. On a dead connection it does nothing, and the job is abandoned.
func (s *Slot) Restart(start func()) {
	p := s.p
	p.mu.Lock()
	if invariant.Enabled {
		s.assertRestarts()
	}
	dead := p.dead
	s.starting = !dead
	p.mu.Unlock()
	if !dead {
		start()
		p.startAll(p.endStart(s, nil))
	}
}

// RestartInRegister is Restart for a job that is rerouted to the register. It first waits
// for earlier jobs on the same keys, which may be rerouted too, and later ones wait for it.
// Reads that have followed an acquire are rewound, because the register may still grant it.
// A job that runs ahead on a key continues to do so.
func (s *Slot) RestartInRegister(start func()) {
	if s.Role == Acquire && s.HoldLater() {
		s.rewindLater(func() { s.enterRegister(start) })
	} else {
		s.enterRegister(start)
	}
}

func (s *Slot) enterRegister(start func()) {
	if !s.deferRestart(start, false) {
		s.Restart(start)
	}
}

// deferRestart reports whether s must wait for earlier jobs. If so, resume is called after them.
// allKeys includes the keys on which s has run ahead.
func (s *Slot) deferRestart(resume func(), allKeys bool) bool {
	p := s.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead { // sequence numbers may have been reused
		return false
	}
	s.resume = resume
	s.requeued = true
	s.barrier = true
	s.wake()
	for i := range s.keys {
		if key := &s.keys[i]; allKeys || !key.ahead {
			s.awaitAllBefore(key)
			key.ahead = false
		}
	}
	if s.blockers == 0 {
		if invariant.Enabled {
			s.assertMayStart(true)
		}
		s.resume = nil
		return false
	}
	s.launched = false
	return true
}

// awaitAllBefore makes a restart wait for the earlier jobs on a key. The mutex is held.
func (s *Slot) awaitAllBefore(key *slotKey) {
	for seq := key.previous; seq >= s.p.head; {
		earlier := *s.p.at(seq)
		earlierKey := earlier.tentativeKey(key.hash)
		if earlier.blocks(s) {
			s.waitFor(earlier, 0)
		} else if key.ahead && earlierKey.tentative {
			s.startAfter(earlier, 0) // it may have a grant on the key, which must no longer be repeated
		}
		if earlier.requeued && !earlierKey.ahead { // it follows all before it
			return
		}
		seq = earlier.previousOn(key.hash)
	}
}

// startAll starts unblocked jobs, and then those that waited only for them to start.
func (p *Pipeline) startAll(runnable []*Slot) {
	for len(runnable) > 0 {
		s := runnable[0]
		joined, resume := s.launched, s.resume
		s.launched, s.resume = true, nil
		if resume != nil {
			resume()
		} else if !joined {
			s.job.Start(true)
		}
		runnable = p.endStart(s, runnable[1:])
	}
}

// endStart ends a deferred start or a restart, and appends newly unblocked slots to runnable.
func (p *Pipeline) endStart(s *Slot, runnable []*Slot) []*Slot {
	p.mu.Lock()
	if invariant.Enabled {
		s.history.started = true
	}
	if p.dead {
		// abort skips slots that are starting.
		open := openStarts(s, runnable)
		lost := slices.DeleteFunc(append(runnable, s), func(s *Slot) bool { return !s.hasStarted() })
		p.mu.Unlock()
		abandon(lost)
		assertAbandoned(open)
		return nil
	}
	s.starting = false
	runnable = s.unblock(runnable)
	p.mu.Unlock()
	s.job.Started()
	return runnable
}
