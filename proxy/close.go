package proxy

// A session ends in one of two ways. Usually the reader ends (the client quit,
// closed its side, or the server shuts down), the replies still owed go out,
// and whoever writes the last one takes leave. Or the connection is found to be
// of no use: then it is dead, and what is unanswered is undone.

// end is the reader's last deed.
func (s *session) end() {
	s.resetTransaction()
	p := &s.pipeline
	p.mu.Lock()
	p.ended = true
	leave, hurried := p.over(), p.hurried()
	p.mu.Unlock()
	notify(s.popWake)
	if hurried != nil {
		hurried.hurried()
	}
	if leave {
		s.leave()
	}
}

// leave closes the connection of a session that is over.
func (s *session) leave() {
	if s.draining.Load() || s.parting.Load() {
		s.srv.lingering.Add(1)
		go s.linger()
	} else {
		s.conn.Close()
	}
	s.stopListening()
	s.leaveData()
	s.srv.leave(s)
}

// kill ends the session at once. Any goroutine may call it.
func (s *session) kill() {
	p := &s.pipeline
	p.mu.Lock()
	mine := p.kill()
	p.mu.Unlock()
	s.conn.Close()
	if mine {
		s.bury()
	}
}

// fail is kill for whoever has the turn.
func (s *session) fail() {
	s.pipeline.mu.Lock()
	s.pipeline.die()
	s.pipeline.mu.Unlock()
	s.conn.Close()
	s.bury()
}

// bury abandons what is unanswered in a dead pipeline. The caller has the turn,
// which nobody gets after it.
func (s *session) bury() {
	p := &s.pipeline
	p.mu.Lock()
	p.drop(s.settled)
	lost := p.clear()
	leave := p.over()
	p.mu.Unlock()
	s.batch, s.settled = nil, 0
	s.leaveData()
	abandon(lost)
	if leave {
		s.leave()
	}
}

// abandon undoes the operations of requests that will never be answered.
func abandon(requests []*request) {
	for _, req := range requests {
		req.abandon()
	}
}

// kill marks the pipeline as dead and takes the turn for good. It reports whether
// nobody had it, so that the caller has to bury the session. The lock is held.
func (p *pipeline) kill() bool {
	mine := !p.turn
	p.turn = true
	p.die()
	return mine
}

// isDead reports whether nobody reads the replies any more.
func (s *session) isDead() bool {
	s.pipeline.mu.Lock()
	defer s.pipeline.mu.Unlock()
	return s.pipeline.dead
}

// hasEnded reports whether the reader has, or will: the client has left, or has to.
func (s *session) hasEnded() bool {
	s.pipeline.mu.Lock()
	defer s.pipeline.mu.Unlock()
	return s.pipeline.ended || s.pipeline.gone
}

// die marks the pipeline as dead. The lock is held.
func (p *pipeline) die() {
	p.dead = true
	p.stopAwaiting()
	p.pushes, p.pushed = nil, 0
	p.wakeReader()
}

// clear empties a dead pipeline of its committed requests and returns those whose
// operations are to be abandoned. The lock is held.
func (p *pipeline) clear() []*request {
	lost := p.started(p.head, p.committed)
	p.head = p.committed
	return lost
}

// withdraw is clear for the requests that the reader has not committed.
func (p *pipeline) withdraw() []*request {
	lost := p.started(p.committed, p.tail)
	p.tail = p.committed
	return lost
}

// started returns the requests of a range whose operations are started. What is
// being started just now is left to whoever does that, see [session.begun].
func (p *pipeline) started(from, to uint64) []*request {
	var list []*request
	for seq := from; seq < to; seq++ {
		if req := *p.place(seq); req.blockers == 0 && !req.starting {
			list = append(list, req)
		}
	}
	return list
}
