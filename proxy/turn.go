package proxy

import (
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/queue"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
)

// An acquire may wait for its turn instead of being denied: REDLOCK LOCK … WAIT, and those
// of unchanged clients on the keys of --wait. Package queue says whose turn it is; then it
// is sent like any other. Like one that waits for a lock to lapse, it costs no goroutine,
// and nothing waits behind it on its connection, where the release may be that all wait for.

// turn is an acquire's place in the line for its lock.
type turn struct {
	queue.Waiter
	s      *session
	req    *request
	swap   redlock.Swap
	until  time.Time
	pause  *pause // while it is not its turn
	denied bool   // by the masters: that is the request's reply
	over   bool   // it does not wait any more
}

const errNotAsked = "NOQUORUM others waited for the lock and this connection closed while queued; nothing was changed"

// mayWait gives an acquire a turn, if it may wait.
func (req *request) mayWait() {
	cfg, lock, wait := &req.s.srv.cfg, &req.lock, req.lock.Wait
	if len(req.ops) != 1 || lock.Kind != commands.KindAcquire || !req.ops[0].Swap.IsAcquire() {
		return
	}
	swap := &req.ops[0].Swap
	if wait == 0 {
		wait = cfg.waitFor(swap.Key)
	}
	if wait == 0 {
		return
	}
	t := &turn{s: req.s, req: req, swap: *swap, until: req.read.Add(wait)}
	t.Waiter = queue.Waiter{Key: lineOf(lock.DB, swap.Key), Since: req.s.srv.turns.at(req.read), Turn: t.ask}
	req.turn, lock.MayLearn = t, true
}

// linesUp makes an acquire that has not been started wait for its turn, which may come at
// once. It reports false if it must not wait.
func (req *request) linesUp() bool {
	ops, outs := req.ops, req.outs
	if req.turn == nil {
		return false
	}
	req.ops, req.outs, req.launched = nil, nil, true
	if req.turn.waits() {
		return true
	}
	req.ops, req.outs = ops, outs
	return false
}

// waitsOn makes an acquire wait again that was denied, and ends the turn of any other. It
// reports whether it waits.
func (req *request) waitsOn() bool {
	t := req.turn
	if t == nil {
		return false
	}
	out := &req.outs[0]
	got := out.Applied || out.Case == redlock.CaseMine // a script may let in who has the lock already
	if out.Err == nil && !got && !t.over && req.unnumbered == nil {
		if t.denied = true; t.waits() {
			return true
		}
	}
	t.leave(got)
	return false
}

// waits gets in line, if the request may wait.
func (t *turn) waits() bool {
	left := time.Until(t.until)
	if left <= 0 {
		return false
	}
	if t.pause = t.s.pipeline.await(t.req, left, t.giveUp, t.giveUp); t.pause == nil {
		return false
	}
	t.s.srv.turns.change(func(q *queue.Queue, now time.Duration) { q.Enter(&t.Waiter, now) })
	return true
}

// ask sends the acquire. Who waits no more hands the turn on.
func (t *turn) ask() {
	if !t.s.pipeline.awaited(t.pause) {
		t.leave(false)
		return
	}
	t.send(true)
}

// send sends the acquire. It may have to come behind a release: then it must not wait for
// the answer to that of somebody else, which may have been sent before.
func (t *turn) send(behind bool) {
	req := t.req
	t.s.restart(req, func() {
		req.deadline, req.lapse, req.read = 0, nil, time.Now()
		if req.replace(&t.swap) {
			req.ops[0].Ordered = behind
			req.q.Start(&req.ops[0], req.deadline)
		}
	})
}

// giveUp answers a request whose pause has ended before its turn came. The masters are
// asked once, unless they have been: nobody else knows that the lock is held.
func (t *turn) giveUp() {
	t.leave(false)
	t.over = true
	switch {
	case t.denied:
		t.s.completed(t.req)
	case t.s.hasEnded() && !t.s.draining.Load(): // nothing may be sent for a client that may have gone: see hangUp
		t.req.reply = resp.AppendError(t.req.reply[:0], errNotAsked)
		t.s.completed(t.req)
	default:
		t.send(false)
	}
}

// leave leaves the line, if t is not nil and still there.
func (t *turn) leave(got bool) {
	if t == nil {
		return
	}
	t.s.srv.turns.change(func(q *queue.Queue, now time.Duration) {
		if q.Leave(&t.Waiter, now, got) {
			t.s.srv.journal.Waited(got, now-t.Since)
		}
	})
}

// releases names the line for the lock that a request is about to release, if there may be one.
func (req *request) releases() string {
	if !req.s.srv.turns.busy.Load() || len(req.ops) != 1 {
		return ""
	}
	swap := &req.ops[0].Swap
	if !swap.HasToken || swap.Mine.Effect != redlock.Delete || len(swap.And) > 0 {
		return ""
	}
	return lineOf(req.lock.DB, swap.Key)
}

// released tells those who wait for the locks that a request has released.
func (req *request) released() {
	turns := req.s.srv.turns
	if !turns.busy.Load() {
		return
	}
	for i := range req.ops {
		if op := &req.ops[i]; op.Outcome.Applied && op.Swap.Leaf(op.Outcome.Case).Effect == redlock.Delete {
			turns.change(func(q *queue.Queue, now time.Duration) { q.Released(lineOf(req.lock.DB, op.Swap.Key), now) })
		}
	}
}
