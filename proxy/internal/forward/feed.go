package forward

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	waiting "redlock-proxy/internal/wait"
	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/internal/tracking"
	"redlock-proxy/proxy/internal/wire"
)

// A sync waits for syncRoundTrips times the backend's usual round trip, within these bounds.
const (
	syncRoundTrips = 4
	minSyncWait    = 100 * time.Millisecond
	maxSyncWait    = time.Second
)

// keepAliveInterval is half of the shortest idle timeout that Redis can have.
const keepAliveInterval = 500 * time.Millisecond

// feed sends PING on the backend connections that track one client. Redis writes the invalidations of
// all earlier writes before the reply, so that implements [tracking.Feed]. It also keeps the backend's
// timeout from closing connections that only look idle.
type feed struct {
	client  *Conn
	request *tracking.Request
	tracked *data.Conn
	source  *data.Conn // of the invalidations: the tracked connection, or its sink
	alive   context.Context
	cancel  context.CancelFunc
	active  chan struct{} // the client has sent a command since the last keep-alive

	mu        sync.Mutex
	roundTrip time.Duration // a moving average
	overdue   int           // unanswered PINGs that a sync has given up on
	clearedAt uint64        // [pipeline.Pipeline.Received] when a sync last cleared the cache
}

// startFeed replaces the tracker's feed. roundTrip is the first estimate.
func (c *Conn) startFeed(r *tracking.Request, source *data.Conn, roundTrip time.Duration) {
	if c.pings.turn == nil {
		c.pings.turn = make(chan struct{}, 1)
	}
	f := &feed{client: c, request: r, tracked: c.tracker.conn, source: source, roundTrip: roundTrip, active: make(chan struct{}, 1)}
	f.alive, f.cancel = context.WithCancel(c.tracker.alive)
	c.pipe.AddFeed(f)
	r.Target.AddFeed(f)
	if old := c.tracker.feed; old != nil {
		old.cancel()
	}
	c.tracker.feed = f
	go func() {
		f.keepAlive()
		c.pipe.RemoveFeed(f)
		r.Target.RemoveFeed(f)
	}()
}

// Sync implements [tracking.Feed]. Locks must not need the backend, so only the first sync of a stall waits.
func (f *feed) Sync() {
	if f.alive.Err() != nil { // it was replaced or turned off, or its end has cleared the cache
		return
	}
	f.mu.Lock()
	limit, stalled := min(max(syncRoundTrips*f.roundTrip, minSyncWait), maxSyncWait), f.overdue > 0
	f.mu.Unlock()
	if stalled || !f.pingWithin(limit) {
		f.clearCache()
	}
}

// Redirected implements [tracking.Feed].
func (f *feed) Redirected() bool { return f.source != f.tracked }

// pingWithin reports whether the source has answered a PING in time.
func (f *feed) pingWithin(limit time.Duration) bool {
	began, result := time.Now(), make(chan bool, 1)
	go func() { result <- f.ping(f.source) }()
	select {
	case answered := <-result:
		f.observe(time.Since(began))
		return answered
	case <-time.After(limit):
	}
	f.observe(limit) // the estimate follows a link that stays slow, but not the length of one stall
	f.addOverdue(1)
	go func() {
		<-result
		f.addOverdue(-1)
	}()
	return false
}

func (f *feed) observe(roundTrip time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.roundTrip += (roundTrip - f.roundTrip) / 4
}

func (f *feed) addOverdue(delta int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.overdue += delta
}

// clearCache invalidates all keys, unless the cache is still empty. rueidislock sends a lock command
// for each invalidation, and would spin. With BCAST, other connections may have filled the cache.
func (f *feed) clearCache() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if received := f.client.pipe.Received(); received != f.clearedAt || f.request.Broadcast {
		f.clearedAt = received
		f.client.invalidate(pipeline.Stale())
	}
}

// ping reports whether a PING got a reply. An error reply also follows the earlier invalidations.
func (f *feed) ping(conn *data.Conn) bool {
	reply, release := make(pong, 1), func() {}
	if turn := f.client.pings.turn; conn == f.tracked {
		select {
		case turn <- struct{}{}:
			release = func() { <-turn }
		case <-f.alive.Done():
			return false
		}
	}
	sent := conn.Send(wire.AppendList(nil, []byte("PING")), nil, reply)
	release()
	conn.Flush()
	return sent && <-reply
}

// pong receives the reply to a PING.
type pong chan bool

func (p pong) Receive(_ []byte, last, _ bool) {
	if last {
		p <- true
	}
}

func (p pong) Cut() { p <- false }

func (f *feed) noteActivity() { waiting.Notify(f.active) }

// keepAlive pings the connections while Redis would not count the client as idle: while it sends
// commands, waits for a reply or has a subscription. It returns when the feed ends.
func (f *feed) keepAlive() {
	var trackedBusy, sourceBusy atomic.Bool
	pingUnlessBusy := func(conn *data.Conn, busy *atomic.Bool) {
		if !busy.Swap(true) {
			go func() {
				f.ping(conn)
				busy.Store(false)
			}()
		}
	}
	for waiting.Sleep(f.alive, keepAliveInterval) == nil {
		if f.client.pipe.State().Pending > 0 || f.client.owner.Subscribed() {
			f.noteActivity()
		}
		select {
		case <-f.active:
		case <-f.alive.Done():
			return
		}
		if pingUnlessBusy(f.tracked, &trackedBusy); f.Redirected() {
			pingUnlessBusy(f.source, &sourceBusy)
		}
	}
}

// pingGate keeps a feed's PING out of a sequence of the client's commands. Inside MULTI, it would add
// an element to the reply of EXEC. After CLIENT CACHING, it would take the place of the command to track.
type pingGate struct {
	turn   chan struct{} // full while a PING or such a sequence is being sent; nil before the first feed
	closed bool          // the reader has the turn
}

// holdPings begins such a sequence.
func (c *Conn) holdPings() {
	if g := &c.pings; g.turn != nil && !g.closed {
		g.turn <- struct{}{}
		g.closed = true
	}
}

// releasePings ends the sequence, unless it is a transaction that is still open.
func (c *Conn) releasePings() {
	if g := &c.pings; g.closed && !c.tx.Remote() {
		g.closed = false
		<-g.turn
	}
}
