package forward

import (
	"sync"
	"time"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/wire"
)

// A sync waits for syncRoundTrips times the backend's usual round trip, within these bounds.
const (
	syncRoundTrips = 4
	minSyncWait    = 100 * time.Millisecond
	maxSyncWait    = time.Second
)

// syncTimer bounds the wait for the PINGs on one connection.
type syncTimer struct {
	mu        sync.Mutex    // guards both fields
	roundTrip time.Duration // a moving average
	overdue   int           // unanswered PINGs that a sync has given up on
}

// answeredInTime reports whether ping has succeeded in time. Locks must not need the backend, so only
// the first sync of a stall waits.
func (t *syncTimer) answeredInTime(ping func() bool) bool {
	t.mu.Lock()
	limit, stalled := min(max(syncRoundTrips*t.roundTrip, minSyncWait), maxSyncWait), t.overdue > 0
	t.mu.Unlock()
	if stalled {
		return false
	}
	began, result := time.Now(), make(chan bool, 1)
	go func() { result <- ping() }()
	select {
	case answered := <-result:
		t.observe(time.Since(began))
		return answered
	case <-time.After(limit):
	}
	t.observe(limit) // the estimate follows a link that stays slow, but not the length of one stall
	t.addOverdue(1)
	go func() {
		<-result
		t.addOverdue(-1)
	}()
	return false
}

// observe adds a round trip to the average. The first one replaces it.
func (t *syncTimer) observe(roundTrip time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.roundTrip == 0 {
		t.roundTrip = roundTrip
	}
	t.roundTrip += (roundTrip - t.roundTrip) / 4
}

func (t *syncTimer) addOverdue(delta int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.overdue += delta
}

// ping reports whether a PING got a reply. An error reply also follows the earlier invalidations.
func ping(conn *data.Conn) bool {
	reply := queuePing(conn)
	conn.Flush()
	return <-reply
}

// queuePing adds a PING to the connection's buffer.
func queuePing(conn *data.Conn) pong {
	reply := make(pong, 1)
	if !conn.Send(wire.AppendList(nil, []byte("PING")), nil, reply) {
		reply.Cut()
	}
	return reply
}

// pong receives the reply to a PING.
type pong chan bool

func (p pong) Receive(_ []byte, last, _ bool) {
	if last {
		p <- true
	}
}

func (p pong) Cut() { p <- false }

// pingGate keeps a feed's PING out of a sequence of the client's commands. Inside MULTI, it would add
// an element to the reply of EXEC. After CLIENT CACHING, it would take the place of the command to track.
type pingGate struct {
	mutex  chan struct{} // full while a PING or such a sequence is being sent; nil before the first feed
	closed bool          // the reader holds the mutex
}

// holdPings begins such a sequence.
func (c *Conn) holdPings() {
	if g := &c.pings; g.mutex != nil && !g.closed {
		g.mutex <- struct{}{}
		g.closed = true
	}
}

// releasePings ends the sequence, unless it is a transaction that is still open.
func (c *Conn) releasePings() {
	if g := &c.pings; g.closed && !c.tx.Remote() {
		g.closed = false
		<-g.mutex
	}
}
