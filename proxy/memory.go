package proxy

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"redlock-proxy/proxy/status"
)

// memory is what the buffers of all connections hold together: commands that
// are not whole, commands and replies in the lines, messages, and transactions.
// Each connection counts to some 16 KiB exact, so most count for nothing.
type memory struct {
	held     atomic.Int64
	evicting atomic.Int32 // how often there was reason to, since evict began
}

var errEvicted = errors.New("too much memory in use")

// weightStep is how exact the weight of a connection is.
const weightStep = 16 << 10

// holds notes that connections hold so much more, or less. With more than
// Config.MaxMemory in all, those that hold most are cut off.
func (s *Server) holds(delta int) {
	held, limit := s.memory.held.Add(int64(delta)), int64(s.cfg.MaxMemory)
	s.journal.Holds(held)
	if held > limit && limit > 0 && delta > 0 && s.memory.evicting.Add(1) == 1 {
		go func() {
			for done := false; !done; {
				reasons := s.memory.evicting.Load()
				s.evict(limit)
				done = s.memory.evicting.CompareAndSwap(reasons, 0)
			}
		}()
	}
}

// evict cuts off the connections that hold most, until the others are within
// the limit. As in Redis, they are told nothing.
func (s *Server) evict(limit int64) {
	type held struct {
		sess  *session
		bytes int64
	}
	var all []held
	total := int64(0)
	for _, sess := range s.list() {
		if n := sess.weight(); n > 0 {
			all = append(all, held{sess, n})
			total += n
		}
	}
	slices.SortFunc(all, func(a, b held) int { return cmp.Compare(b.bytes, a.bytes) })
	// Closing a connection waits for its reader. One at a time, eviction would fall
	// behind the clients that are still sending.
	var closing sync.WaitGroup
	defer closing.Wait()
	for _, h := range all {
		if total <= limit {
			return
		}
		s.journal.CutOff(h.sess, status.CutMemory, "client buffers exceed --maxmemory-clients; disconnected the largest consumer", errEvicted)
		closing.Go(h.sess.kill)
		total -= h.bytes
	}
}

// weight is what the connection counts for, nothing once it is cut off.
func (s *session) weight() int64 {
	s.pipeline.mu.Lock()
	defer s.pipeline.mu.Unlock()
	if s.pipeline.dead {
		return 0
	}
	return s.pipeline.weighed + int64(s.conn.Held())
}

// weigh counts what the pipeline holds, if that has changed much. The lock is held.
func (s *session) weigh() {
	p := &s.pipeline
	now := p.held + int64(p.pushed+p.aside+p.outgoing+p.serving)
	if delta := now - p.weighed; !p.left && (delta >= weightStep || -delta >= weightStep) {
		p.weighed = now
		s.srv.holds(int(delta))
	}
}

// held is how many bytes the transaction keeps: what is queued, and the keys and
// values that are watched. Those of a WATCH that is not answered, which is one
// at or behind head, are not known yet.
func (tx *transaction) held(head uint64) int {
	n := tx.size
	for _, w := range tx.watches {
		for _, key := range w.keys {
			n += len(key)
		}
		if w.seq >= head {
			continue
		}
		for i := range w.seen {
			n += len(w.seen[i].State.Value)
		}
	}
	return n
}

// weighOutgoing counts what the writer has made of replies that are still in the
// pipeline.
func (s *session) weighOutgoing() {
	p := &s.pipeline
	p.mu.Lock()
	defer p.mu.Unlock()
	p.outgoing = s.out.Len()
	s.weigh()
}

// weighServing counts a large command while the reader holds it. The reader can
// wait for a long time: for earlier replies, or for the data backend to read.
func (s *session) weighServing(size int) {
	p := &s.pipeline
	if size < weightStep && p.serving == 0 { // only the reader writes serving
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serving = size
	s.weigh()
}

// unweigh takes a connection that is closed out of the account.
func (s *session) unweigh() {
	p := &s.pipeline
	p.mu.Lock()
	p.left = true
	held := p.weighed
	p.weighed = 0
	p.mu.Unlock()
	s.srv.holds(-int(held) - s.conn.Held())
}
