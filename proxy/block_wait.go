package proxy

import (
	"errors"
	"time"

	"redlock-proxy/redlock/register"
	"redlock-proxy/resp"
	"redlock-proxy/resp/keyspace"
)

const errUnblocked = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

// yieldPause is how long a new command gives blocked clients to take their elements
// before it reads the key again.
const yieldPause = 2 * time.Millisecond

// popper runs one blocking command. It first tries each key, like the non-blocking
// command. If all are empty it is blocked, and from then on pops only from keys in whose
// queue it is first.
type popper struct {
	*blocking
	req *request
	db  int

	blocked bool          // guarded by waiting.mu; written only by the popper's goroutine
	wake    chan struct{} // a key may have an element, or the client has left
	cancel  chan bool     // from CLIENT UNBLOCK; true asks for an error
	done    chan struct{} // closed when the reply is decided
}

// block starts a blocking command once the commands before it are answered.
func (s *session) block(req *request, b *blocking) {
	req.args += keyWaited * len(b.keys)
	s.pipeline.weighOwn(req)
	if !s.awaitHead(req.seq) {
		return
	}
	p := &popper{blocking: b, req: req, db: s.DB, wake: make(chan struct{}, 1), cancel: make(chan bool), done: make(chan struct{})}
	s.waits, s.popWake = req.seq, p.wake
	s.srv.waiting.add(p)
	go func() {
		req.reply = append(req.reply[:0], p.run()...)
		close(p.done)
		s.srv.waiting.remove(p)
		s.completed(req)
	}()
}

// awaitUnblocked holds a command back until a blocking command before it is answered. It
// reports whether the connection is still usable.
func (s *session) awaitUnblocked() bool {
	if s.popWake == nil {
		return true
	}
	if !s.awaitAnswered() {
		return false
	}
	s.popWake = nil
	return true
}

// notify wakes the receiver of a buffered channel, which may be nil.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// run returns the reply.
func (p *popper) run() []byte {
	for _, key := range p.keys {
		reply, yielded := p.pop(key)
		for yielded {
			if time.Sleep(yieldPause); p.abandoned() {
				return p.timedOut()
			}
			reply, yielded = p.pop(key)
		}
		if reply != nil {
			return reply
		}
	}
	s := p.req.s
	s.srv.waiting.markBlocked(p)
	s.SetBlocked(p.unblock)
	defer s.SetBlocked(nil)
	return p.wait()
}

// wait returns the reply of a blocked command.
func (p *popper) wait() []byte {
	for p.pause() > 0 && !p.abandoned() {
		select {
		case <-p.wake:
		case <-time.After(p.pause()):
		case withError := <-p.cancel:
			if withError {
				return resp.AppendError(nil, errUnblocked)
			}
			return p.timedOut()
		}
		for _, key := range p.keys {
			if p.abandoned() || !p.req.s.srv.waiting.isFirst(p, key) {
				continue
			}
			if reply, _ := p.pop(key); reply != nil {
				return reply
			}
		}
	}
	return p.timedOut()
}

// pause is the time until the next poll; it is not positive after the timeout.
func (p *popper) pause() time.Duration {
	if p.until.IsZero() {
		return lookAgain
	}
	return min(lookAgain, time.Until(p.until))
}

// abandoned reports whether the client has left, so that an element would be lost.
func (p *popper) abandoned() bool { return p.req.s.hasEnded() || p.req.s.isDead() }

func (p *popper) timedOut() []byte { return resp.AppendNullArray(nil, p.req.proto) }

// unblock ends the wait. It reports false if a pop in flight got an element first.
func (p *popper) unblock(withError bool) bool {
	select {
	case p.cancel <- withError:
		return true
	case <-p.done:
		return false
	}
}

// popped is the result of one attempt on one key.
type popped struct {
	reply   keyspace.Reply
	pushed  [][]byte
	yielded bool // the key has elements, but a blocked client comes first
	err     error
}

// pop returns the reply with an element of the key, or nil if there is none to take.
func (p *popper) pop(key []byte) (reply []byte, yielded bool) {
	result := make(chan popped, 1)
	p.req.startChange(p.db, keyspace.Group(key), func(keys *keyspace.Keys) any { return p.popFrom(keys, key) }, func(reply any, err error) {
		r, _ := reply.(popped)
		r.err = err
		result <- r
	})
	r := <-result
	switch isLock := errors.Is(r.err, register.ErrString); {
	case isLock && p.blocked:
		return nil, false
	case isLock:
		return resp.AppendError(nil, keyspace.WrongType), false
	case r.err != nil:
		return resp.AppendError(nil, "NOQUORUM "+r.err.Error()), false
	}
	p.req.s.srv.waiting.pushed(p.db, r.pushed)
	return p.format(key, r.reply), r.yielded
}

// popFrom runs in the register. As in Redis, a key of another type is an error only
// before the client is blocked.
func (p *popper) popFrom(keys *keyspace.Keys, key []byte) popped {
	now := time.Now()
	ready := string(keys.Do([][]byte{[]byte("type"), key}, now).Text) == p.keyType()
	switch {
	case p.blocked && !ready:
		return popped{}
	case ready && p.req.s.srv.waiting.yields(p, key):
		return popped{yielded: true}
	}
	reply := keys.Do(append([][]byte{[]byte(p.take), key}, p.rest...), now)
	return popped{reply: reply, pushed: keys.Pushed()}
}

// keyType is the TYPE of the keys that the command pops from.
func (b *blocking) keyType() string {
	if b.take[0] == 'z' {
		return "zset"
	}
	return "list"
}

// format converts the reply of the non-blocking command; it returns nil for an empty one.
func (p *popper) format(key []byte, reply keyspace.Reply) []byte {
	switch {
	case reply.Kind == keyspace.Null, reply.Kind >= keyspace.Array && len(reply.Items) == 0:
		return nil
	case !p.named, reply.Kind == keyspace.Error:
		return reply.Append(nil, p.req.proto)
	}
	items := reply.Items
	if items == nil {
		items = []keyspace.Reply{reply}
	}
	dst := resp.AppendBulk(resp.AppendArray(nil, 1+len(items)), key)
	for i := range items {
		dst = items[i].Append(dst, p.req.proto)
	}
	return dst
}
