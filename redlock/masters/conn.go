package masters

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/membership"
)

// When a connection is looked at.
const (
	idleProbe   = 400 * time.Millisecond // without a batch, one is sent to see whether the master lives
	watchPeriod = 100 * time.Millisecond
)

// masterConn is one verified connection of one generation. Two speak over it: the worker,
// whose batches are nearly all there is, and rueidis, for everything else. Neither waits
// for the replies of the other: see conn_pipeline.go. rueidis never dials: when the
// connection is gone so is the client, and the next connection gets a new one.
type masterConn struct {
	generation uint64
	client     rueidis.Client
	facts      *facts
	// checked is the Clock time at which the last answered batch with INFO was sent.
	checked atomic.Int64
	// unchecked is an answered batch that waits for the INFO of the next one.
	unchecked atomic.Pointer[flight]
	// apart is set when calls must not be combined any more: this proxy's user may
	// not touch every key.
	apart atomic.Bool
	// reload is set when the server forgot our script.
	reload atomic.Bool
	// fenceLoaded is set once the script for fencing tokens has been sent.
	fenceLoaded atomic.Bool
	// horizon is how far the horizon on the master is known to reach.
	horizon       reach
	horizonReadAt atomic.Int64 // Clock time it was last asked for, of a master that had lost nothing

	dial.Conn
	writing    sync.Mutex // keeps pending in the order of the writes
	pending    requests
	unanswered atomic.Int32 // requests, including the one being read
	uploads    atomic.Int64 // the extra time of large exchanges in flight, which delay all later requests
	replies    arrivals
	reader     sync.WaitGroup
	record     []byte        // as last read, which nobody modifies; of the reader alone
	sequence   atomic.Uint64 // requests answered

	ending []byte // of a batch, see suffix
	stats  []byte // ending, with the eviction counter
	brief  int    // how much of that there is without INFO

	once  sync.Once
	gone  chan struct{}    // closed when the connection is
	why   string           // valid when gone is closed
	cause membership.Cause // likewise
}

// connect opens a connection to a master, verifies it, and gives it to a rueidis client too.
func connect(ctx context.Context, addr *Addr, db int, quorum string, old previous, now func() time.Duration) (*masterConn, error) {
	socket, err := dial.Open(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	conn := &masterConn{replies: arrivals{Conn: socket}, gone: make(chan struct{})}
	conn.Conn.Conn = &conn.replies
	if conn.facts, err = verify(&conn.Conn, addr, db, quorum, old, now); err != nil {
		conn.closeFor(membership.NoCause, closedReason)
		return nil, err
	}
	socket.SetDeadline(time.Time{})
	conn.ending = dial.AppendCommand(dial.AppendCommand(nil, "TIME"), "GET", membership.RecordKey(quorum))
	conn.brief = len(conn.ending)
	conn.stats = dial.AppendCommand(conn.ending[:conn.brief:conn.brief], "INFO", "replication", "stats")
	conn.ending = dial.AppendCommand(conn.ending, "INFO", "replication")
	conn.reader.Go(conn.readReplies)
	var taken atomic.Bool
	conn.client, err = rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{addr.Address},
		DialCtxFn: func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error) {
			if taken.Swap(true) {
				return nil, dial.ErrLost
			}
			return &rueidisConn{Conn: socket, conn: conn, replies: make(chan string, 1)}, nil
		},
		Dialer:            net.Dialer{KeepAlive: -1}, // no pings: every batch is one
		ConnWriteTimeout:  dial.Timeout,
		ClientSetInfo:     rueidis.DisableClientSetInfo,
		ForceSingleClient: true,
		PipelineMultiplex: -1,
		BlockingPipeline:  -1,
		AlwaysPipelining:  true,
		AlwaysRESP2:       true,
		DisableRetry:      true,
		DisableCache:      true,
		// A handful of commands are in flight at most.
		RingScaleEachConn:   4,
		BlockingPoolSize:    1,
		ReadBufferEachConn:  64 << 10,
		WriteBufferEachConn: 64 << 10,
	})
	if err != nil {
		conn.lose(err.Error())
		return nil, errors.New(conn.why)
	}
	return conn, nil
}

// lose closes the connection, for the first reason given.
func (c *masterConn) lose(why string) { c.closeFor(membership.Pending, why) }

// closeFor is lose with a known cause; NoCause marks a deliberate close.
func (c *masterConn) closeFor(cause membership.Cause, why string) {
	c.once.Do(func() {
		c.cause, c.why = cause, why
		c.Conn.Close()
		close(c.gone)
	})
}

// release frees what is left of a lost connection.
func (c *masterConn) release() {
	c.closeFor(membership.NoCause, closedReason)
	c.reader.Wait()
	c.client.Close()
}

// suffix is the end of every batch, all of it or without INFO.
func (c *masterConn) suffix(whole bool) []byte {
	if whole && c.facts.evicts.Load() {
		return c.stats
	}
	if whole {
		return c.ending
	}
	return c.ending[:c.brief]
}

// readEnd reads the replies to the end of a batch. An error reply, as of a server
// that is loading, makes it one that is not ok.
func (c *masterConn) readEnd(replies string, whole bool) (suffix, error) {
	clock, rest := dial.Cut(replies)
	record, rest := dial.Cut(rest)
	info, _ := dial.Cut(rest)
	micros, known := timeOf(clock)
	switch {
	case !known && !clock.IsError(), !record.IsText() && record.Kind != 0, whole && !info.IsText():
		return suffix{}, dial.ErrOutOfStep
	case clock.IsError() || record.IsError() || info.IsError():
		return suffix{}, nil
	}
	end := suffix{timeMicros: micros, ok: true}
	if record.Kind != 0 {
		if c.record == nil || string(c.record) != record.Text {
			c.record = []byte(record.Text)
		}
		end.record = c.record
	}
	if whole {
		end.replication, end.evicted = replicationOf(info.Text), evictionsOf(info.Text)
	}
	return end, nil
}

// timeOf reads the reply to TIME, in microseconds.
func timeOf(r dial.Reply) (micros int64, ok bool) {
	if r.Kind != '*' || r.N != 2 {
		return 0, false
	}
	seconds, rest := dial.Cut(r.Text)
	fraction, _ := dial.Cut(rest)
	s, err1 := strconv.ParseInt(seconds.Text, 10, 64)
	f, err2 := strconv.ParseInt(fraction.Text, 10, 64)
	return s*1e6 + f, seconds.Kind == '$' && fraction.Kind == '$' && err1 == nil && err2 == nil
}

// showEnd asks for the whole end of a batch.
func (c *masterConn) showEnd() (suffix, error) {
	_, end, err := c.exchange(nil, 0, true)
	return end, err
}
