package pipeline

import "time"

// Pause is a job's wait for something other than the masters. Only the last slot may pause,
// because a later command could be the release that the job is waiting for.
type Pause struct {
	p           *Pipeline
	seq         uint64
	timer       *time.Timer // nil if no time was left
	interrupted func()
}

// Pause calls elapsed after d, or interrupted as soon as another command arrives or the
// reader ends. If the connection dies it calls neither. It returns nil if the slot must
// not pause.
func (s *Slot) Pause(d time.Duration, elapsed, interrupted func()) *Pause {
	p := s.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead || p.ended {
		return nil
	}
	if p.pause != nil || !p.isLast(s.seq) {
		return nil // there is only one pause at a time, that of the last slot
	}
	w := &Pause{p: p, seq: s.seq, interrupted: interrupted}
	expire := func() {
		if w.Stop() {
			elapsed()
		}
	}
	if d > 0 {
		w.timer = time.AfterFunc(d, expire)
	} else {
		go expire() // in a synctest bubble, a due timer can crash the race detector of Go 1.26
	}
	p.pause = w
	return w
}

// Stop ends the pause without a callback. It reports false if the pause has already ended.
func (w *Pause) Stop() bool {
	w.p.mu.Lock()
	defer w.p.mu.Unlock()
	return w.p.pause == w && w.p.stopPause() != nil
}

// isLast reports whether no command is known to follow a slot. The mutex is held.
func (p *Pipeline) isLast(seq uint64) bool { return p.committed <= seq+1 && !p.stalled }

// stopPause ends and returns the current pause, if any. The mutex is held.
func (p *Pipeline) stopPause() *Pause {
	w := p.pause
	if p.pause = nil; w != nil && w.timer != nil {
		w.timer.Stop()
	}
	return w
}

// interruptPause is stopPause for a pause that must not continue.
func (p *Pipeline) interruptPause() *Pause {
	if p.pause == nil || p.isLast(p.pause.seq) && !p.ended {
		return nil
	}
	return p.stopPause()
}
