//go:build linux

package caller

import (
	"strconv"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/internal/wakeup"
	"redlock-proxy/integration/torture/ledger"
)

const (
	// noticeTime is how long a running server may still write to a client that has left. It covers a
	// thread that loses its CPU between its check of the connection and the write.
	noticeTime = 150 * time.Millisecond
	// hangTimeout is how long a server may take to block a client, or to close its connection.
	hangTimeout = 30 * time.Second
)

// waiter is a client that waits without a timeout. Its connections are not in the pool, so
// they stay open while its proxy is paused or stops.
type waiter struct {
	wakeup.Wait
	job     *job
	token   string
	socket  patientConn
	waiting *pooled
	control *pooled       // to the same proxy
	replied chan struct{} // closed at the first reply or error
}

// arrival is a reply to a waiter, or the end of its connection.
type arrival struct {
	waiter *waiter
	text   string
	at     time.Duration
}

// patientConn has no read timeout once the wait has begun.
type patientConn struct {
	*harness.ArrivalConn
	patient bool
}

func (c *patientConn) SetReadDeadline(t time.Time) error {
	if c.patient {
		t = time.Time{}
	}

	return c.ArrivalConn.SetReadDeadline(t)
}

// newWaiter connects to a proxy. The first command shows whether that failed.
func (j *job) newWaiter(proxy int) *waiter {
	w := &waiter{job: j, token: j.token(), replied: make(chan struct{})}
	j.load.reach(proxy, func(e *endpoint) {
		w.waiting, w.control = &pooled{to: e}, &pooled{to: e}
		w.control.conn, w.control.err = harness.Dial(e.addr)
		if w.socket.ArrivalConn, w.waiting.err = harness.DialArrival(e.addr); w.waiting.err == nil {
			w.waiting.conn = harness.NewConn(&w.socket)
		}
	})
	w.Client, w.Proxy = w.token, w.waiting.to.proxy
	return w
}

// ask sends a command that does not wait. It may be slow, because its proxy may be paused.
func (w *waiter) ask(c *pooled, args ...string) ledger.Op {
	op := ledger.Op{Client: w.Client, Proxy: w.Proxy, Command: brief(args), Sent: w.job.crew.Ledger.Now()}
	c.send(pipeline{args})
	op.Reply, op.Arrived = c.receive(), w.job.crew.Ledger.Now()
	if op.Failed() {
		w.job.find(ledger.Error, op, "the command fails")
	}
	return op
}

// begin sends the waiting command, and returns once the server confirms that the client waits, or
// the wait has ended. deliver gets each arrival on another goroutine.
func (w *waiter) begin(m wakeup.Mechanism, args []string, deliver func(arrival)) {
	id := strings.TrimPrefix(w.ask(w.waiting, "CLIENT", "ID").Reply, ":")
	w.Command, w.Sent = brief(args), w.job.crew.Ledger.Now()
	if m != wakeup.Message {
		w.waiting.send(pipeline{args})
	} else if op := w.ask(w.waiting, args...); op.Answered() {
		w.Blocked = op.Arrived
	}
	w.socket.patient = true
	go w.read(m, deliver)
	if m.Pops() {
		w.awaitBlocked(id)
	}
}

func (w *waiter) read(m wakeup.Mechanism, deliver func(arrival)) {
	next := func() arrival {
		a := arrival{w, w.waiting.receive(), w.job.crew.Ledger.Now()}
		if w.waiting.err == nil {
			a.at = w.job.crew.Ledger.At(w.socket.Arrived())
		}
		return a
	}
	first := next()
	close(w.replied)
	for deliver(first); m == wakeup.Message && w.waiting.err == nil; {
		deliver(next())
	}
}

func (w *waiter) awaitBlocked(id string) {
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		select {
		case <-w.replied:
			return
		case <-time.After(pause):
		}
		op := w.ask(w.control, "CLIENT", "LIST", "ID", id)
		if strings.Contains(op.Reply, " flags=b ") {
			w.Blocked, op.Reply = op.Arrived, ledger.Blocked
			w.job.crew.Ledger.Note(w.job.key, op)
		}
		if w.Blocked != 0 || !op.Answered() {
			return
		}
		if op.Sent > w.Sent+hangTimeout {
			w.job.find(ledger.Slow, op, "the waiter is neither blocked nor answered")
			return
		}
	}
}

// hangUp closes only the client's side. The server cannot tell that from a disconnect, and the
// waiter still sees whatever is written to it.
func (w *waiter) hangUp() {
	w.Left = w.job.crew.Ledger.Now()
	if c := w.socket.ArrivalConn; c != nil { // the reader reports any error
		_, _ = c.CloseWrite(), c.SetReadDeadline(time.Now().Add(hangTimeout))
	}
	op := w.ask(w.control, "PING")
	if op.Answered() {
		w.Noticed = op.Arrived + noticeTime
	}
	op.Sent, op.Command = w.Left, "hang up, then PING"
	w.job.crew.Ledger.Note(w.job.key, op)
}

// settle derives the outcome from an arrival.
func (w *waiter) settle(m wakeup.Mechanism, a arrival) {
	w.Reply, w.Arrived = a.text, a.at
	switch {
	case w.Left != 0 && a.text == closedByServer:
		w.Outcome, w.Reply = wakeup.Nothing, "closed"
	case !w.Answered():
		w.Outcome = wakeup.Unknown
	case a.text == "*-1" || a.text == "$-1":
		w.Outcome = wakeup.Nothing
	default:
		if w.Outcome = wakeup.Woken; m.Pops() {
			w.Element = strings.Join(elementsOf(a.text)[1:], " ")
		}
	}
}

// interrupted reports whether the waiter's proxy has failed, paused or stopped since it connected.
func (w *waiter) interrupted() bool { return w.waiting.to.failed.Load() }

func (w *waiter) close() {
	if w.socket.ArrivalConn != nil {
		_ = w.socket.Close()
	}
	if w.control.conn != nil {
		_ = w.control.conn.Close()
	}
}

// elementsOf splits an array of strings that contain no spaces.
func elementsOf(reply string) (elements []string) {
	for quoted := range strings.FieldsSeq(strings.Trim(reply, "[]")) {
		element, err := strconv.Unquote(quoted)
		if err != nil {
			element = quoted
		}
		elements = append(elements, element)
	}
	return elements
}
