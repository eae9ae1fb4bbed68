//go:build linux

package caller

import (
	"errors"
	"net"
	"os"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/ledger"
)

// The range of the clients' timeouts. Redisson's default is 3 s, and HAProxy moves clients after about 2 s.
const (
	shortestTimeout = 2 * time.Second
	longestTimeout  = 3 * time.Second
)

// habit is how a client treats its connection. It decides where an abandoned command waits.
type habit string

const (
	closes         habit = "closes"  // it closes the connection after a timeout
	lingers        habit = "lingers" // it leaves the connection open, as a load balancer may
	pings          habit = "pings"   // like lingers, but it then sends a PING, as another user of a shared connection may
	redials        habit = "redials" // it connects for each command, which can then wait in the accept queue
	repeatsNothing habit = "once"    // like closes, for a client without retries
)

func (h habit) leavesOpen() bool { return h == lingers || h == pings }

// route is a client's connection to one proxy.
type route struct {
	proxy   int
	addr    string
	timeout time.Duration
	conn    *harness.Conn // nil until it is needed
}

// hastyConn limits each read to its own timeout.
type hastyConn struct {
	net.Conn
	timeout time.Duration
}

func (c hastyConn) SetReadDeadline(time.Time) error {
	return c.Conn.SetReadDeadline(time.Now().Add(c.timeout))
}

const timedOut = "-IOERR timeout"

// do returns the reply to a command. It shows an I/O error as an error reply.
func (r *route) do(args []string) string {
	if r.conn == nil {
		socket, err := net.DialTimeout("tcp", r.addr, r.timeout)
		if err != nil {
			return "-IOERR " + err.Error()
		}
		r.conn = harness.NewConn(hastyConn{socket, r.timeout})
	}
	reply, err := r.conn.Do(args...)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return timedOut
	}
	if err != nil {
		return "-IOERR " + err.Error()
	}
	return reply
}

// ping sends a PING on the open connection, and reads no reply.
func (r *route) ping() {
	r.conn.Queue("PING")
	_ = r.conn.Flush() // the failing proxy may have closed the connection
}

func (r *route) close() {
	if r.conn != nil {
		_ = r.conn.Close()
		r.conn = nil
	}
}

// call sends a command through the client's current proxy.
func (m *mover) call(args []string) ledger.Op {
	if m.habit == redials {
		defer m.current.close()
	}
	return m.callThrough(m.current, args)
}

// callThrough records a command. Only the failing proxy may fail it, and only after the fault has begun.
func (m *mover) callThrough(r *route, args []string) ledger.Op {
	op := ledger.Op{Client: m.name, Proxy: r.proxy, Command: brief(args), Sent: m.crew.Ledger.Now()}
	op.Reply, op.Arrived = r.do(args), m.crew.Ledger.Now()
	if op.Failed() && r.proxy == failingProxy && m.load.failed.Load() {
		op.Unclosed = m.habit.leavesOpen() && op.Reply == timedOut
		op.Reply = ledger.Interrupted
	}
	m.crew.Ledger.Note(m.key, op)
	m.load.count(op)
	if op.Failed() {
		m.find(ledger.Error, op, "the command fails")
	}
	return op
}

// move leaves the failing proxy once the timeout of a failed command has passed.
func (m *mover) move(failed ledger.Op) {
	time.Sleep(failed.Sent + m.first.timeout - m.crew.Ledger.Now())
	if !m.habit.leavesOpen() {
		m.first.close()
	}
	if m.habit == pings && failed.Unclosed {
		m.first.ping()
	}
	m.current = m.second
	m.load.update(func() { m.load.moved++ })
}

func (m *mover) close() {
	m.first.close()
	m.second.close()
}
