package proxy

import (
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"redlock-proxy/redlock"
)

// order knows the last operation of a connection on each key, as far as
// operations are unanswered. It belongs to the reader.
//
// An operation on several keys takes its place on each of them. It may need a
// second round, so what comes later on any of them waits for it.
//
// Keys are told apart by a hash of 64 bits. Would two have the same, the second
// were treated as following the first: slower, but not wrong.
type order struct {
	last  map[uint64]place
	noted uint64 // commands before this place are in last
	limit int    // the size of last at which answered ones are removed
}

// place is one operation: the place of its request in the pipeline, and its index.
type place struct {
	seq uint64
	op  int
}

const firstLimit = 64

// hashKey tells a key of a database from others.
func hashKey(seed maphash.Seed, db int, key []byte) uint64 {
	return maphash.Bytes(seed, key) ^ uint64(db)
}

// follow brings the command at the end of the pipeline into order behind earlier
// ones on the same keys: what those will not change any more is told that it is
// followed (see [redlock.Op.Follow]), and what may need a second round, or was
// not sent itself, is waited for. It reports whether the command waits; it
// is started when the last one it waits for has ended. An acquire behind an
// acquire is started here, if it can be, as one that waits for or with that one:
// clients that have one connection for all their threads poll like that.
//
// A client that reads each reply before it goes on pays a look for this.
func (s *session) follow(req *request) (waits bool) {
	p, o := &s.pipeline, &s.order
	if req.seq == p.seenHead {
		return false // nothing is unanswered
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.look(); req.seq == p.seenHead {
		return false
	}
	o.catchUp(p, req.seq)
	joined := false
	for i := range req.keys {
		key := &req.keys[i]
		if at, ok := o.last[key.hash]; ok && at.seq >= p.head && at.seq < req.seq {
			earlier := *p.place(at.seq)
			key.before = at.seq
			if joined = req.joins(earlier, at.op); !joined {
				if req.group == nil {
					req.ops[key.op].Ordered = true
				}
				req.behind(earlier, at.op)
			}
		}
		o.last[key.hash] = place{req.seq, key.op}
	}
	o.noted = req.seq + 1
	if req.blockers == 0 {
		return joined
	}
	req.unfinished.Add(1) // for the one who will start it
	req.deadline = s.deadline(req.q)
	return true
}

// deadline is that of an operation that arrives now.
func (s *session) deadline(q quorum) time.Duration { return q.Now() + s.srv.cfg.OpTimeout }

// catchUp notes the commands before a place that nothing followed so far, and
// forgets what was answered, now and then. The pipeline is locked.
func (o *order) catchUp(p *pipeline, until uint64) {
	if len(o.last) >= o.limit {
		o.forget(p.head)
	}
	for seq := max(o.noted, p.head); seq < until; seq++ {
		for _, key := range (*p.place(seq)).keys {
			o.last[key.hash] = place{seq, key.op}
		}
	}
}

// forget removes what was answered, that is, before head. Maps do not shrink, so
// one that is mostly empty then is made anew.
func (o *order) forget(head uint64) {
	maps.DeleteFunc(o.last, func(_ uint64, p place) bool { return p.seq < head })
	if o.last == nil || len(o.last) < o.limit/4 {
		live := make(map[uint64]place, len(o.last))
		maps.Copy(live, o.last)
		o.last = live
	}
	o.limit = max(firstLimit, 2*len(o.last))
}

// joins starts req, if its only operation may wait for, or with, an operation of an
// earlier request (see [redlock.Quorum.Join]). The pipeline is locked.
func (req *request) joins(earlier *request, op int) bool {
	if len(req.keys) > 1 || req.group != nil || req.resume != nil || earlier.ready || earlier.blockers > 0 || earlier.starting || op >= len(earlier.ops) {
		return false
	}
	req.launched = true
	if !req.q.Join(&req.ops[0], &earlier.ops[op], req.deadline) {
		req.launched = false
	}
	return req.launched
}

// behind puts req behind an operation of an earlier request. The pipeline is locked.
func (req *request) behind(earlier *request, op int) {
	if earlier.holdsUp(req) {
		earlier.waiters = append(earlier.waiters, waiter{req, op})
		req.blockers++
		return
	}
	earlier.followed(op)
}

// blocks reports whether what comes later on the same key has to wait. The
// pipeline is locked.
func (req *request) blocks() bool {
	return req.blockers > 0 || req.starting || !req.ready && (req.lock.MayLearn || req.waitsForOther())
}

// holdsUp reports whether next, which comes later on the same key, has to wait for req. The
// pipeline is locked.
func (req *request) holdsUp(next *request) bool {
	if next.resume != nil {
		return !req.ready && !req.grouped
	}
	return req.blocks() || next.group != nil && !req.ready // for req may have to go to the register, too
}

// waitsForOther reports whether an operation of req waits for that of another client, or
// may need a second round to find its grant.
func (req *request) waitsForOther() bool {
	for i := range req.ops {
		if req.ops[i].Waiting() {
			return true
		}
	}
	return false
}

// followed tells an operation of req that a later one on its key is started.
func (req *request) followed(op int) {
	req.passed = true
	if op < len(req.ops) {
		req.ops[op].Follow()
	}
}

// unblock takes leave of what waits for req, if that is not blocking any more, and
// of acquires that may wait with it ([request.joins]). It appends to runnable what has
// to be started now, by [session.begin]. The pipeline is locked.
func (req *request) unblock(runnable []*request) []*request {
	if len(req.waiters) == 0 || req.blockers > 0 || req.starting {
		return runnable
	}
	var kept []waiter
	for _, w := range req.waiters {
		joined := w.request.blockers == 1 && w.request.joins(req, w.op)
		if !joined && req.holdsUp(w.request) {
			kept = append(kept, w)
			continue
		}
		if !joined {
			req.followed(w.op)
			w.request.renewDeadline(req)
		}
		if w.request.blockers--; w.request.blockers == 0 {
			w.request.starting = true
			runnable = append(runnable, w.request)
		}
	}
	req.waiters = kept
	return runnable
}

// renewDeadline gives req a full op timeout if the request it waited for got its answer from
// the masters. A long pipeline on one key then times out only if they stop answering.
func (req *request) renewDeadline(earlier *request) {
	switch {
	case req.deadline == 0:
	case earlier.ready && len(earlier.outs) > 0 && earlier.outs[0].Err == nil:
		req.deadline = req.s.deadline(req.q)
	default:
		req.deadline = max(req.deadline, earlier.deadline)
	}
}

// begin starts requests that had to wait, unless they are started already, and those
// that waited only for them to be started. Any goroutine may call it, without the
// lock.
func (s *session) begin(requests []*request) {
	for len(requests) > 0 {
		req := requests[0]
		if !req.launched {
			req.start()
		}
		requests = s.begun(req, requests[1:])
	}
}

// inOrder is restart for what goes to the register because the masters have shown that its keys
// are there: behind earlier commands on these keys that may turn out to go there, too.
func (s *session) inOrder(req *request, start func()) {
	if !s.comesBehind(req, start) {
		s.restart(req, start)
	}
}

// comesBehind reports whether there are any; then resume is called when they are there.
func (s *session) comesBehind(req *request, resume func()) bool {
	p := &s.pipeline
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead { // and its places are not what they were
		return false
	}
	req.resume = resume
	for _, key := range req.keys {
		for seq := key.before; seq >= p.head; {
			earlier := *p.place(seq)
			if earlier.grouped { // and so is all in front of that
				break
			}
			if earlier.holdsUp(req) {
				earlier.waiters = append(earlier.waiters, waiter{request: req})
				req.blockers++
			}
			seq = earlier.keys[slices.IndexFunc(earlier.keys, func(k requestKey) bool { return k.hash == key.hash })].before
		}
	}
	if req.blockers == 0 {
		req.resume = nil
		return false
	}
	req.launched = false
	req.unfinished.Store(2) // for its end, and for the one who will start it
	return true
}

// again starts one more swap in the place of the operations of req.
func (s *session) again(req *request, next *redlock.Swap) {
	s.restart(req, func() {
		if req.replace(next) {
			req.q.Start(&req.ops[0], req.deadline)
		}
	})
}

// restart starts something else in the place of the operations of req.
func (s *session) restart(req *request, start func()) {
	s.pipeline.mu.Lock()
	dead := s.pipeline.dead
	req.starting, req.grouped = !dead, false
	s.pipeline.mu.Unlock()
	if dead {
		return // abandoned, or about to be
	}
	req.unfinished.Store(2)
	start()
	s.begin(s.begun(req, nil))
}

// begun ends the starting of req by somebody other than the reader. It returns
// the requests that are to be started next, after the given ones.
func (s *session) begun(req *request, runnable []*request) []*request {
	s.pipeline.mu.Lock()
	dead := s.pipeline.dead
	if !dead {
		req.starting, req.grouped = false, req.group != nil
		runnable = req.unblock(runnable)
	}
	s.pipeline.mu.Unlock()
	if dead { // and these are ours: see [pipeline.started]
		abandon(slices.DeleteFunc(append(runnable, req), func(r *request) bool { return !r.launched }))
		return nil
	}
	req.finished()
	return runnable
}
