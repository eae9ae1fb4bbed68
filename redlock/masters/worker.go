package masters

import (
	"bytes"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
)

// What one batch holds at most.
const (
	batchLimit = 1000    // calls
	batchBytes = 4 << 20 // of keys and values, and of answers as long as the last ones
)

// worker sends calls to one master: all that are queued as one batch, one batch
// at a time, in order. With two workers, each for half of the keys, batches were
// smaller and the proxy took a sixth more CPU time; and operations on several
// keys could be overtaken.
type worker struct {
	up      *upstream
	queue   callQueue
	probing atomic.Bool  // send the end of a batch even if there is no call
	sentAt  atomic.Int64 // Clock time since when the present batch waits, 0 if there is none

	// Only the worker's goroutine uses these.
	taken    []*redlock.Call
	batch    []*redlock.Call
	sizes    []int // how many calls of the batch each command takes
	answers  []redlock.Answer
	enc      encoder
	seen     keySet                       // see combine
	forms    [formGeneral][]*redlock.Call // see combine
	unloaded []*redlock.Call              // to be sent again, see unload
	answered int                          // how long answers are, about
	raise    int64                        // TTL of the horizon that the batch raises, 0 for none
	voted    bool                         // the master voted when the batch was encoded
	alone    int64                        // upstream.alone then
}

func newWorker(up *upstream) *worker {
	return &worker{up: up, queue: newCallQueue(), seen: newKeySet()}
}

// probe makes the worker send the end of a batch if it has nothing else.
func (w *worker) probe() {
	w.probing.Store(true)
	w.queue.nudge()
}

// run works until the upstream is closed.
func (w *worker) run() {
	for {
		select {
		case <-w.queue.wake:
		case <-w.up.done:
			w.up.refuse(w.queue.take(nil), "closed")
			return
		}
		conn, down := w.up.connection()
		if conn == nil && down == "" || conn != nil && !w.up.ready.Load() {
			continue // not tried or not admitted yet: the calls wait, somebody wakes us
		}
		runtime.Gosched() // let a burst of calls arrive
		w.taken = w.queue.take(w.taken)
		if conn != nil && !w.up.founded.Load() {
			down = w.up.Down()
		}
		if down != "" {
			w.up.refuse(w.taken, down)
			w.taken = w.taken[:0]
		}
		if conn != nil {
			w.send(conn, w.probing.Swap(false))
		}
	}
}

// send sends what was taken.
func (w *worker) send(conn *masterConn, probing bool) {
	for rest := w.taken; len(rest) > 0 || probing; probing = false {
		n := w.portion(rest)
		w.exchange(conn, rest[:n], probing)
		if len(w.unloaded) > 0 {
			again := slices.Clone(w.unloaded)
			w.unloaded = w.unloaded[:0]
			w.exchange(conn, again, false)
		}
		rest = rest[n:]
	}
}

// portion is how many calls make the next batch: one at least.
func (w *worker) portion(calls []*redlock.Call) (n int) {
	for size := 0; n < len(calls) && n < batchLimit && size < batchBytes; n++ {
		size += sizeOfSwap(calls[n].Table) + w.answered
		if s := calls[n].Step; s != nil {
			size += len(s.Value)
		}
	}
	return n
}

// sizeOfSwap is how many bytes a swap sends, about.
func sizeOfSwap(s *redlock.Swap) int {
	n := len(s.Key) + len(s.Token) + len(s.Absent.Value) + len(s.Mine.Value) + len(s.Other.Value) + len(s.Wrong.Value)
	for i := range s.And {
		p := &s.And[i]
		n += len(p.Key) + len(p.Token) + len(p.Absent.Value) + len(p.Mine.Value)
	}
	return n
}

// shareKey reports whether two swaps have a key in common.
func shareKey(a, b *redlock.Swap) bool {
	for k := range a.Keys() {
		for j := range b.Keys() {
			if bytes.Equal(a.Part(k).Key, b.Part(j).Key) {
				return true
			}
		}
	}
	return false
}

// unload takes calls out of the batch that certainly were not executed and are to
// be sent once more: because the server did not know our script, which is loaded
// again, or because one of the calls combined to a command is of a key that this
// proxy's user may not touch. Not those that another call on the same key has
// followed, and none if the script was loaded in this very batch: something else
// is wrong then.
func (w *worker) unload(reload bool) {
	kept := 0
	for i, c := range w.batch {
		if !reload && w.skipped(i) && !w.followed(i) {
			w.unloaded = append(w.unloaded, c)
			continue
		}
		w.batch[kept], w.answers[kept] = c, w.answers[i]
		if w.answers[kept].Reason == reasonApart {
			w.answers[kept].Reason = reasonNoPermission
		}
		kept++
	}
	clear(w.batch[kept:])
	w.batch, w.answers = w.batch[:kept], w.answers[:kept]
}

// skipped reports whether the ith call was not executed for a reason that need
// not be there the next time.
func (w *worker) skipped(i int) bool {
	reason := w.answers[i].Reason
	return dial.ErrorCode(reason) == reasonNoScript || reason == reasonApart
}

// followed reports whether a call was executed behind the ith on one of its keys.
func (w *worker) followed(i int) bool {
	for j := i + 1; j < len(w.batch); j++ {
		if !w.skipped(j) && shareKey(w.batch[i].Table, w.batch[j].Table) {
			return true
		}
	}
	return false
}

const (
	reasonNoScript     = "NOSCRIPT"
	reasonNoPermission = "NOPERM"
	// reasonApart is that of calls combined with others, one of which gave it.
	reasonApart = "NOPERM, combined"
)

// exchange sends one batch, waits for its answers as long as the connection
// lives, and delivers them.
func (w *worker) exchange(conn *masterConn, calls []*redlock.Call, probing bool) {
	u := w.up
	w.sentAt.Store(max(int64(u.clock.Now()), 1)) // for its turn at first
	sent, received, end, did := w.converse(conn, calls, probing)
	w.sentAt.Store(0)
	if !did {
		return
	}
	u.judge(conn, w.batch, w.voted && (w.alone == 0 || w.alone == u.alone.Load()), w.answers, sent, received, end)
	for i, c := range w.batch {
		c.Deliver(w.answers[i])
	}
	clear(w.batch)
	clear(w.answers)
}

// converse takes a turn to send a batch and to read its answers. It does nothing if
// there is no call to be sent any more, unless the master is to be probed.
func (w *worker) converse(conn *masterConn, calls []*redlock.Call, probing bool) (sent, received time.Duration, end suffix, did bool) {
	conn.turn.Lock()
	defer conn.turn.Unlock()
	u := w.up
	sent = u.clock.Now()
	reload := conn.reload.Swap(false)
	ahead := w.encode(conn, calls, sent, reload)
	if len(w.batch) == 0 && !probing {
		conn.reload.Store(reload)
		return sent, sent, end, false
	}
	whole := sent-conn.checked > checkPeriod
	w.enc.out = append(w.enc.out, conn.suffix(whole)...)
	replies, end, err := conn.converse(w.enc.out, ahead+len(w.sizes), whole)
	received = u.clock.Now()
	w.answered = max(len(replies)/(1+len(w.batch)), w.answered/2)
	if err != nil {
		w.lost(err)
		return sent, received, end, true
	}
	if r, _ := dial.Cut(dial.Skip(replies, ahead-1)); w.raise > 0 && !r.IsError() {
		u.raised(conn, w.raise, sent, received)
	}
	apart := conn.apart
	w.decode(conn, dial.Skip(replies, ahead))
	if conn.reload.Load() || conn.apart && !apart {
		w.unload(reload)
	}
	end, received = w.complete(conn, sent, received, whole, end)
	if end.ok {
		w.correct(max(w.enc.latest(sent).Milliseconds()+1-end.timeMicros/1000, 0))
	}
	return sent, received, end, true
}

// correct takes from the remaining times by how much the ends of copies are named too
// late: as far as the master's clock may be ahead of what is known of it. Else a client
// would be told more time than it has asked for.
func (w *worker) correct(late int64) {
	for i := range w.answers {
		a := &w.answers[i]
		correct(&a.Before, late)
		for k := range a.And {
			correct(&a.And[k], late)
		}
	}
}

func correct(s *redlock.State, late int64) {
	if s.TTL > 0 {
		s.TTL = max(s.TTL-late, 1)
	}
}

// complete adds to the end of a batch what it leaves out: see checkPeriod.
func (w *worker) complete(conn *masterConn, sent, received time.Duration, whole bool, end suffix) (suffix, time.Duration) {
	switch {
	case !end.ok:
	case whole:
		conn.checked = sent
	case received-conn.checked <= checkHolds:
		end.replication = conn.facts.id.Replication
	default: // it took long
		_, end, _ = conn.converse(conn.suffix(true), 0, true)
		received = w.up.clock.Now()
	}
	return end, received
}

// lost gives up the batch with its connection.
func (w *worker) lost(err error) {
	a := redlock.Answer{Status: redlock.Lost, Reason: dial.WhyLost(err)}
	if errors.Is(err, dial.ErrLost) {
		a.Status = redlock.Unsent
	}
	w.answers = w.answers[:0]
	for range w.batch {
		w.answers = append(w.answers, a)
	}
}

// encode fills the batch with the calls that are still to be sent. It returns
// how many commands come ahead of them.
func (w *worker) encode(conn *masterConn, calls []*redlock.Call, now time.Duration, reload bool) (ahead int) {
	w.batch = w.batch[:0]
	w.enc.begin()
	w.enc.offset, w.enc.ppm, w.voted = w.up.present()
	w.enc.patience = time.Duration(w.up.config.OpTimeout) * time.Millisecond
	if reload {
		for _, script := range scripts(w.up.config.Name) {
			w.enc.command("SCRIPT", "LOAD", script)
			ahead++
		}
	}
	w.alone = w.up.alone.Load()
	longest := int64(0)
	for _, c := range calls {
		if !w.voted {
			break // nothing is granted by it
		}
		if isHopeless(c, w.alone) {
			continue // masters that come back must not wait for the end of that
		}
		longest = max(longest, lifeOf(c))
	}
	if w.raise = horizonFor(conn.horizon.get(now), now, longest); w.raise > 0 {
		w.enc.command(raiseCommand(w.up.config.Name, w.raise)...)
		ahead++
	}
	for _, c := range calls {
		switch {
		case c.Deadline < now:
			w.up.unsent(c, "no answer in time")
		case !c.Wanted():
			c.Deliver(redlock.Answer{Status: redlock.Unsent, Reason: "request canceled"})
		default:
			w.batch = append(w.batch, c)
		}
	}
	w.combine(conn)
	rest := w.batch
	for _, n := range w.sizes {
		if n == 1 {
			w.enc.encode(rest[0], &conn.facts.dialect)
		} else {
			w.enc.combined(rest[:n], &conn.facts.dialect)
		}
		rest = rest[n:]
	}
	return ahead
}

// decode reads the replies to the calls of the batch.
func (w *worker) decode(conn *masterConn, replies string) {
	w.answers = w.answers[:0]
	for _, n := range w.sizes {
		add := func(a redlock.Answer) {
			switch {
			case a.Status == redlock.Lost:
				conn.lose(a.Reason)
			case a.Status == redlock.Failed && dial.ErrorCode(a.Reason) == reasonNoScript:
				conn.reload.Store(true)
			case a.Status == redlock.Failed && dial.ErrorCode(a.Reason) == reasonNoPermission && n > 1:
				conn.apart, a.Reason = true, reasonApart
			case a.Status == redlock.Failed && endsVerification(a.Reason):
				conn.lose(a.Reason)
			}
			w.answers = append(w.answers, a)
		}
		calls := w.batch[len(w.answers):][:n]
		var r dial.Reply
		if r, replies = dial.Cut(replies); n > 1 {
			decodeCombined(calls, r, add)
		} else {
			add(decode(calls[0], r))
		}
	}
}

// endsVerification reports whether an error says that the server is no longer
// what it was when it was verified.
func endsVerification(reason string) bool {
	switch dial.ErrorCode(reason) {
	case "READONLY", "LOADING", "MASTERDOWN", "CLUSTERDOWN", "MOVED", "ASK", "NOAUTH":
		return true
	}
	return false
}

// INFO is by far the dearest command of a batch, and for one caller each batch is
// one operation. So it is left out while the last one was just before: to be made
// a replica, to get another server's data, by a process that has to be forked
// there, and to be promoted again takes a server longer than checkHolds.
const (
	checkPeriod = time.Millisecond
	checkHolds  = 2 * time.Millisecond
)
