package proxy

import (
	"runtime"
	"time"

	"redlock-proxy/resp"
)

// The functions in this file move replies from the pipeline to the socket. One
// goroutine at a time has the turn to do so; it keeps it until nothing at the
// head of the pipeline is ready. Whoever completes what is at the head takes the
// turn if it is free.

// completed notes that the reply of a request is there. Any goroutine may call it,
// and must not touch the request afterwards.
func (s *session) completed(req *request) {
	p := &s.pipeline
	p.mu.Lock()
	if p.dead {
		p.mu.Unlock()
		return
	}
	req.ready = true
	p.weigh(req)
	s.weigh()
	runnable := req.unblock(nil)
	mine := p.takeTurn()
	alone := p.committed-p.head == 1
	p.mu.Unlock()
	if len(runnable) > 0 {
		s.begin(runnable)
	}
	switch {
	case !mine:
	case alone:
		s.write(1)
	default:
		// More of the same connection may be done in a moment, by the caller
		// even: they share a write.
		go s.writeSoon()
	}
}

// writeSoon writes what is ready when everybody else has had a go.
func (s *session) writeSoon() {
	runtime.Gosched()
	s.write(allBatches)
}

const allBatches = -1

// commit hands over what the reader has started, and writes what is ready.
// It reports whether the connection is still of use.
func (s *session) commit() bool {
	if conn := s.passage.used; conn != nil {
		s.passage.row = nil
		conn.Flush()
	}
	p := &s.pipeline
	p.mu.Lock()
	if p.dead {
		lost := p.withdraw()
		p.mu.Unlock()
		abandon(lost)
		return false
	}
	p.commit()
	p.aside = s.tx.held(p.seenHead)
	s.weigh()
	mine, hurried := p.takeTurn(), p.hurried()
	p.mu.Unlock()
	if hurried != nil {
		s.engage(true)
		hurried.hurried()
		s.engage(false)
	}
	if mine {
		s.engage(true)
		s.write(allBatches)
		s.engage(false)
	}
	return true
}

// awaitHead commits, and waits until all in front of a place is in the socket. Meanwhile
// nothing may wait for its turn there, or keep a lock: the client has sent more. It reports
// whether the connection is still of use.
func (s *session) awaitHead(place uint64) bool {
	p := &s.pipeline
	p.mu.Lock()
	p.pressed = true
	p.mu.Unlock()
	if !s.commit() {
		return false
	}
	s.awaitLeaving(place)
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.head < place && !p.dead {
		p.awaitRoom()
	}
	p.pressed = false
	p.look()
	return !p.dead
}

// awaitLeaving returns when that is so, too, if a command there may wait for an element of a list;
// or when the client has left, or has to: then it must take none any more. Whoever has sent much
// more is not watched.
func (s *session) awaitLeaving(place uint64) {
	p := &s.pipeline
	waits := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.watched = p.head < place && p.head <= s.waits && !p.dead
		return p.watched
	}
	if !waits() {
		return
	}
	s.conn.SetReadDeadline(time.Time{}) // it is the client that waits
	defer s.limitIdle()
	err := resp.ErrWoken
	for err == resp.ErrWoken && waits() && !s.draining.Load() {
		err = s.conn.AwaitEnd()
	}
	gone := err != nil && waits()
	p.mu.Lock()
	p.watched, p.gone = false, p.gone || gone
	p.mu.Unlock()
	notify(s.popWake)
	if conn := s.passage.conn.Load(); gone && conn != nil {
		conn.CloseWrite()
	}
}

// write writes so many batches of what is ready, and leaves more of them, like
// what the socket does not take, to a goroutine. The caller has the turn, and
// has it no more when write returns. It never waits for the client.
func (s *session) write(batches int) {
	for ; s.gather(); batches-- {
		if batches == 0 {
			go s.writeOut()
			return
		}
		now := time.Now()
		err := s.out.Try()
		s.settle(now)
		switch {
		case err != nil:
			s.fail()
			return
		case !s.out.Empty():
			go s.writeOut()
			return
		}
		s.drop()
	}
}

// writeOut writes what is claimed, waiting for the client, and goes on.
func (s *session) writeOut() {
	s.weighOutgoing()
	for !s.out.Empty() {
		now := time.Now()
		err := s.out.Wait(s.srv.cfg.WriteTimeout, s.stillValid)
		s.settle(now)
		if err != nil {
			s.noteSlow(err)
			s.fail()
			return
		}
	}
	s.drop()
	s.write(allBatches)
}

// gather claims replies and hands them, and messages, to the writer. If there
// are none to write, the turn is over and it returns false.
func (s *session) gather() bool {
	for s.takeBatch() {
		s.addMessages() // before replies, for an UNSUBSCRIBE may be among them
		s.claim()
		if len(s.batch) > 0 || !s.out.Empty() {
			return true
		}
	}
	return false
}

// takeBatch takes up what is ready. With nothing ready it ends the turn.
func (s *session) takeBatch() bool {
	p := &s.pipeline
	p.mu.Lock()
	if p.dead {
		p.mu.Unlock()
		s.bury()
		return false
	}
	s.batch = p.take(s.batch[:0])
	s.messages = p.takePushes(s.messages)
	more := len(s.batch)+len(s.messages) > 0
	p.turn = more
	leave := !more && p.over()
	p.mu.Unlock()
	if leave {
		s.leave()
	}
	return more
}

// claim puts the replies that hold now into the writer's buffer. The first one
// that does not ends the batch: it is going to be completed again.
func (s *session) claim() {
	for i, req := range s.batch {
		if req.isLate() {
			s.kill()
			s.batch = s.batch[:i]
			return
		}
		if !req.claim() {
			s.putBack(s.batch[i+1:])
			s.batch = s.batch[:i]
			return
		}
		req.acknowledged()
		s.pushProto = req.proto
		req.end = s.out.Add(req.reply)
		if req.cacheable && !req.unended {
			s.invalidate(req)
		}
	}
}

// putBack leaves requests that were not claimed for a later batch.
func (s *session) putBack(requests []*request) {
	s.pipeline.mu.Lock()
	defer s.pipeline.mu.Unlock()
	for _, req := range requests {
		req.ready = true
	}
}

// stillValid reports whether what was claimed, but is not in the socket yet,
// may still be sent.
func (s *session) stillValid() bool {
	for _, req := range s.batch[s.settled:] {
		if !req.valid() {
			return false
		}
	}
	return true
}

// settle settles what was put into the socket from a time on. Locks are known to last from then,
// not longer: who sleeps for a TTL may be back before we have come here.
func (s *session) settle(now time.Time) {
	for s.settled < len(s.batch) && s.batch[s.settled].end <= s.out.Written() {
		s.batch[s.settled].settle(now)
		s.settled++
	}
}

// drop takes the batch, which is written, off the pipeline.
func (s *session) drop() {
	p := &s.pipeline
	p.mu.Lock()
	answered := p.goOn(s.batch)
	p.drop(len(answered))
	if p.watched {
		s.conn.Wake()
	}
	p.outgoing = 0
	s.weigh()
	var runnable []*request
	for _, req := range answered {
		req.ready = true // for good: nothing has to wait for it
		runnable = req.unblock(runnable)
	}
	p.mu.Unlock()
	for _, req := range answered {
		req.release()
		s.srv.requests.Put(req)
	}
	s.batch, s.settled = s.batch[:0], 0
	s.srv.journal.Passed(0, s.out.Written())
	s.out.Reset()
	s.begin(runnable)
}
