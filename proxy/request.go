package proxy

import (
	"sync/atomic"
	"time"

	"redlock-proxy/proxy/moving"
	"redlock-proxy/proxy/status"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/queue"
	"redlock-proxy/resp/commands"
)

// quorum is what a session needs of a [redlock.Quorum].
type quorum interface {
	Start(op *redlock.Op, deadline time.Duration)
	Join(op, other *redlock.Op, deadline time.Duration) bool
	Claim(op *redlock.Op) bool
	Settle(op *redlock.Op)
	Abandon(op *redlock.Op)
	Now() time.Duration
	Grace(ttl int64) int64
	Fence(key, token []byte, taken bool, done func(number int64, err error))
}

// request is one command in the pipeline of its connection, from the time it is read
// until its reply is in the socket. Requests are used again, with the memory of
// their lock and operations, by any connection of the server.
//
// It belongs to one goroutine after the other: the reader, until the operations
// are started; whoever calls the last Done; whoever has the turn to write. The
// last group of fields is guarded by the pipeline's mutex.
type request struct {
	s     *session
	seq   uint64 // its place in the pipeline
	args  int    // bytes of the command
	proto int    // RESP version of the reply
	reply []byte
	end   int // where the reply ends in the writer's buffer

	// Only a lock command has operations. For the states of each see [redlock.Op].
	lock       commands.Command
	q          quorum
	ops        []redlock.Op
	outs       []redlock.Outcome
	both       *redlock.Outcome // of the only key, by the register: it was asked at the same time
	keys       []requestKey     // of the operations, for the order
	oneOp      [1]redlock.Op
	oneOut     [1]redlock.Outcome
	oneKey     [1]requestKey
	onDone     func(*redlock.Op)
	unfinished atomic.Int32  // operations without outcome, and whoever still starts them
	read       time.Time     // when the command was read
	deadline   time.Duration // of its operations; 0: as the quorum sees fit
	watch      *watch        // of WATCH: where to note the outcomes
	watches    []*watch      // of the connection, when the command was read
	listeners  []*listener   // of SUBSCRIBE: what the reply acknowledges
	published  bool          // the lock's messages are sent
	launched   bool          // the operations are started, or just being so
	tracked                  // see invalidate.go
	unnumbered error         // why a lock that was taken got no number
	group      *grouped      // the keys that it runs on, if it asks no quorum
	each       bool          // such keys were asked for some of the outcomes
	lapse      *lapse        // of an acquire that was denied by a lock whose time may be over
	keeping    *keeping      // of REDLOCK KEEP
	turn       *turn         // of an acquire that may wait
	term       *moving.Term  // in which it may be answered; nil: whenever
	unended    bool          // the reply is a piece, and more comes when it is written
	resume     func()        // what start does instead, see [session.inOrder]

	// Guarded by pipeline.mu.
	ready    bool     // completed: the reply is there, if it can be claimed
	held     int      // bytes it counts for
	blockers int      // operations that have to end before this one is started
	starting bool     // somebody other than the reader is starting operations
	grouped  bool     // so it has got its place in the register
	waiters  []waiter // operations that wait for this one
	passed   bool     // a later operation on one of its keys was started
}

// requestKey is a key of an operation, told from others by a hash.
type requestKey struct {
	hash   uint64
	op     int
	before uint64 // the place of the last request in front that has it; 0: there was none
}

// waiter is a request that waits for an operation.
type waiter struct {
	request *request
	op      int // the index of the operation it waits for
}

// maxKept is how large a buffer may be that is kept for the next use.
const maxKept = 4 << 10

// newRequest returns a request that has never been used.
func newRequest() any {
	req := &request{}
	req.onDone = func(*redlock.Op) { req.finished() }
	return req
}

// prepare makes one operation for each swap of the lock.
func (req *request) prepare(q quorum) {
	n := len(req.lock.Swaps)
	req.q = q
	req.ops, req.outs, req.keys = req.oneOp[:], req.oneOut[:], req.oneKey[:0]
	if n != 1 {
		req.ops, req.outs, req.keys = make([]redlock.Op, n), make([]redlock.Outcome, n), make([]requestKey, 0, n)
	}
	for i := range req.ops {
		swap := &req.ops[i].Swap
		*swap = req.lock.Swaps[i]
		if swap.NeedsLook() || swap.MayShorten() || len(swap.And) > 0 || req.mayBeElsewhere(swap) {
			req.lock.MayLearn = true // what follows on its keys has to wait
		}
		req.ops[i].Done, req.ops[i].Ordered = req.onDone, false
		req.addKey(i, swap.Key)
		for k := range swap.And {
			req.addKey(i, swap.And[k].Key)
		}
	}
	for _, key := range req.lock.Later() {
		req.addKey(0, key)
	}
	req.unfinished.Store(int32(n))
}

func (req *request) addKey(op int, key []byte) {
	req.keys = append(req.keys, requestKey{hash: hashKey(req.s.srv.seed, req.lock.DB, key), op: op})
}

// start starts all operations. They may be done before it returns.
func (req *request) start() {
	q, deadline := req.q, req.deadline
	req.launched = true
	if resume := req.resume; resume != nil {
		req.resume = nil
		resume()
		return
	}
	if req.group != nil {
		req.runGrouped()
		return
	}
	req.askBoth()
	turns, line := req.s.srv.turns, req.releases()
	for i := range req.ops {
		q.Start(&req.ops[i], deadline)
	}
	if line != "" { // the next asks right behind it
		turns.change(func(q *queue.Queue, now time.Duration) { q.Releasing(line, now) })
	}
}

// finished counts down the operations, and composes the reply after the last.
func (req *request) finished() {
	if req.unfinished.Add(-1) == 0 {
		req.compose()
	}
}

// compose makes the reply of the outcomes, or starts what the lock asks next.
func (req *request) compose() {
	for i := range req.ops {
		req.outs[i] = req.ops[i].Outcome
	}
	req.observeLocks()
	if req.both != nil && req.isGroupedToo() {
		req.ops[0].Outcome, req.outs[0], req.each = *req.both, *req.both, true
	}
	switch {
	case req.group != nil:
		req.composeGrouped()
	case req.lapse != nil && !req.lapse.over:
		req.lapsed()
	case req.keeping != nil:
		req.renewed()
	case req.isGroupedToo() && (len(req.ops) > 1 || req.watch != nil):
		req.regroupEach()
	case req.isGroupedToo():
		req.s.regroup(req)
	case req.lock.ReplyRunsScript(req.outs):
		req.s.scripts.run(req.composePlain)
	default:
		req.composePlain()
	}
}

// composePlain is compose for the outcomes of plain locks.
func (req *request) composePlain() {
	var next redlock.Swap
	switch more, ok := req.makeReply(&next); {
	case !ok: // the connection is about to be closed
	case more:
		req.s.again(req, &next)
	case req.s.srv.groups != nil && req.lock.NeedsKeys():
		req.s.regroup(req)
	case req.mayHaveLapsed(), req.waitsOn(), req.number():
	default:
		if req.published = false; req.isFinal() {
			req.publish()
		}
		req.s.completed(req)
	}
}

// makeReply makes the reply, or reports that there is more to ask. ok is false
// after a panic.
func (req *request) makeReply(next *redlock.Swap) (more, ok bool) {
	defer req.s.replyPanicked()
	if req.watch != nil {
		req.watch.note(req.q, req.outs)
	}
	reply, more := req.lock.Reply(req.reply[:0], req.proto, req.outs, next)
	if !more {
		req.reply = reply
	}
	return more, true
}

// leave takes leave of the operations, which have ended. It reports false if one was
// granted too late; then it is being tried again.
func (req *request) leave() bool {
	if !req.valid() {
		return false
	}
	for i := range req.ops {
		req.q.Settle(&req.ops[i])
	}
	return true
}

// replace makes next the only operation, in the place of what has ended, see leave.
func (req *request) replace(next *redlock.Swap) bool {
	if !req.leave() {
		return false
	}
	if len(req.ops) == 0 {
		req.ops, req.outs = req.oneOp[:], req.oneOut[:]
		req.ops[0].Done = req.onDone
	}
	req.ops, req.outs = req.ops[:1], req.outs[:1]
	req.ops[0].Swap = *next
	return true
}

// claim reports whether the reply may be written now. If not, the request is
// completed once more.
func (req *request) claim() bool {
	n := len(req.ops)
	if n == 0 {
		return !req.prolongs()
	}
	req.unfinished.Store(int32(n))
	granted, last := 0, false
	for i := range req.ops {
		if req.q.Claim(&req.ops[i]) {
			granted++
			last = req.unfinished.Add(-1) == 0
		}
	}
	if granted < n && last {
		req.compose() // what was not granted is done already
	}
	if granted < n {
		return false
	}
	req.publish()
	return true
}

// valid reports whether a claimed reply may still be written.
func (req *request) valid() bool {
	for i := range req.ops {
		if !req.q.Claim(&req.ops[i]) {
			return false
		}
	}
	return !req.outlasts()
}

// settle tells the quorum that the reply is in the socket.
func (req *request) settle(now time.Time) {
	if len(req.ops) == 0 && req.group == nil {
		return
	}
	for i := range req.ops {
		req.q.Settle(&req.ops[i])
	}
	c := req.command()
	if g := req.group; g != nil {
		req.s.srv.journal.Ran(&c, g.name, g.ran.Changed, g.err, now)
		return
	}
	req.s.srv.journal.Answered(&c, now)
}

// abandon undoes what the operations did: the reply will never be read.
func (req *request) abandon() {
	for i := range req.ops {
		req.q.Abandon(&req.ops[i])
	}
	req.turn.leave(false)
	if len(req.ops) > 0 {
		c := req.command()
		req.s.srv.journal.Abandoned(&c)
	}
	req.keptNoMore()
}

// command is what people are told of a lock command.
func (req *request) command() status.Command {
	return status.Command{Client: &req.s.Client, Kind: req.lock.Kind, DB: req.lock.DB, Read: req.read, Ops: req.ops, Outs: req.outs}
}

// release forgets everything but the memory.
func (req *request) release() {
	if req.q != nil {
		req.oneOp[0].Swap, req.oneOp[0].Outcome = redlock.Swap{}, redlock.Outcome{}
		req.oneOut[0] = redlock.Outcome{}
		req.ops, req.outs, req.keys, req.q = nil, nil, nil, nil
	}
	if cap(req.reply) > maxKept {
		req.reply = nil
	}
	req.s, req.reply, req.deadline, req.watch = nil, req.reply[:0], 0, nil
	req.listeners, req.published, req.launched, req.tracked = nil, false, false, tracked{}
	req.grouped, req.watches = false, nil
	req.ready, req.blockers, req.starting, req.waiters, req.passed, req.unnumbered = false, 0, false, nil, false, nil
	req.group, req.each, req.both, req.lapse, req.turn, req.keeping, req.term = nil, false, nil, nil, nil, nil, nil
}
