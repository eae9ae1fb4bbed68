package proxy

import (
	"net"
	"sync/atomic"
	"time"

	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/redlock"
	"redlock-proxy/resp"
)

// REDLOCK KEEP renews a lock every third of its lease, as long as the connection lives and
// nothing else is asked on it. Its answer is how the holder learns that this is over, and
// comes while a third of the lease is left: that is for the reply's way, for clocks, and
// for the holder to stop.

// Answers of REDLOCK KEEP.
const (
	keepAgain    = "AGAIN"    // the lock is held; ask again, here or elsewhere
	keepReleased = "RELEASED" // nobody holds it
	keepLost     = "LOST"     // somebody else holds it, or no quorum has renewed it in time
)

const errNotHeld = "ERR the token does not hold this lock: acquire it first with REDLOCK LOCK key token ttl-ms"

// keeping is a lock that a request renews. Its times are by the clock of the quorum.
type keeping struct {
	lease   time.Duration
	renewal redlock.Swap
	sent    time.Duration // when the present renewal was
	risky   time.Duration // when the holder has to have its answer; 0: it was not renewed yet
	until   time.Duration // when it wants one in any case; 0: never
	counted atomic.Bool   // among those that are kept
}

const (
	// retryPause is the most that is waited after a renewal that failed at once.
	retryPause = time.Second
	// renewTogether is within which time renewals are sent at once, for few batches.
	renewTogether = 50 * time.Millisecond
)

// keep answers REDLOCK KEEP. Its first renewal is the command's own operation.
func (s *session) keep(req *request, args [][]byte) {
	lease, wait, fault := s.env.Keep(&req.lock, args, s.DB)
	if fault != "" {
		s.answer(req, resp.AppendError(req.reply, fault))
		return
	}
	q, err := s.quorumOf(s.DB)
	if err != nil {
		s.answer(req, resp.AppendError(req.reply, "ERR "+err.Error()))
		return
	}
	k := &keeping{lease: lease, renewal: req.lock.Swaps[0], sent: q.Now()}
	if wait > 0 {
		k.until = k.sent + wait
	}
	req.keeping = k
	s.probe(lease)
	s.startLock(req)
}

// probe has the system ask a silent client for signs of life so often that one whose
// machine has vanished is noticed within a lease, or three seconds.
func (s *session) probe(lease time.Duration) {
	if conn, ok := wire.Socket(s.conn).(*net.TCPConn); ok {
		pause := max((lease / 3).Truncate(time.Second), time.Second)
		// It fails if the connection is gone, which the reader notices.
		_ = conn.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: pause, Interval: pause, Count: 2})
	}
}

// renewed takes leave of a renewal that is done, and goes on with what came of it.
func (req *request) renewed() {
	var out *redlock.Outcome
	req.s.restart(req, func() {
		if !req.valid() {
			return // it came too late, and is being tried again
		}
		came := req.outs[0]
		out = &came
		req.settle(time.Now())
		req.ops, req.outs = nil, nil
	})
	if out != nil {
		req.goOn(out)
	}
}

// goOn waits for the next renewal, or answers.
func (req *request) goOn(out *redlock.Outcome) {
	k, now := req.keeping, req.q.Now()
	first, next := k.risky == 0, (k.sent + k.lease/3).Truncate(renewTogether)
	switch {
	case out.Applied:
		if k.risky = k.sent + 2*k.lease/3; first {
			k.counted.Store(true)
			req.s.srv.journal.Keeps(1)
		}
	case first && out.Err != nil:
		req.kept(resp.AppendError(nil, "NOQUORUM "+out.Err.Error()))
		return
	case first && out.Case == redlock.CaseWrong:
		req.kept(resp.AppendError(nil, errNotPlain))
		return
	case first:
		req.kept(resp.AppendError(nil, errNotHeld))
		return
	case out.Err != nil:
		next = now + min(k.lease/30, retryPause)
	case out.Case == redlock.CaseAbsent:
		req.kept(resp.AppendStatus(nil, keepReleased))
		return
	default:
		req.kept(resp.AppendStatus(nil, keepLost))
		return
	}
	if k.until != 0 {
		next = min(next, k.until)
	}
	if req.s.pipeline.await(req, min(next, k.risky)-now, req.renew, req.keptSoFar) == nil {
		req.keptSoFar()
	}
}

// renew sends the next renewal, if there is time for it.
func (req *request) renew() {
	k, now := req.keeping, req.q.Now()
	if now >= k.risky || k.until != 0 && now >= k.until {
		req.keptSoFar()
		return
	}
	k.sent, req.read = now, time.Now()
	req.deadline = min(now+req.s.srv.cfg.OpTimeout, k.risky)
	req.s.again(req, &k.renewal)
}

// keptSoFar answers before the lock is known to be lost.
func (req *request) keptSoFar() {
	answer := keepAgain
	if req.q.Now() >= req.keeping.risky {
		answer = keepLost
	}
	req.kept(resp.AppendStatus(nil, answer))
}

// kept answers.
func (req *request) kept(reply []byte) {
	req.keptNoMore()
	req.reply = append(req.reply[:0], reply...)
	req.s.completed(req)
}

// keptNoMore notes that a lock is not renewed any more, if it was.
func (req *request) keptNoMore() {
	if k := req.keeping; k != nil && k.counted.Swap(false) {
		req.s.srv.journal.Keeps(-1)
	}
}

// keeps reports whether a lock is renewed by an unanswered command.
func (p *pipeline) keeps() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for seq := p.head; seq < p.committed; seq++ {
		if (*p.place(seq)).keeping != nil {
			return true
		}
	}
	return false
}
