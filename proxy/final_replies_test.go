package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/migrate/moving"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
)

// A client like Lettuce repeats every command that has no reply when its connection closes.

const closingError = "-ERR redlock-proxy is closing this connection; the outcome of the command is unknown"

func deleteMine(op *redlock.Op) {
	op.Outcome = redlock.Outcome{Applied: true, Case: redlock.CaseMine, State: redlock.State{Kind: redlock.Text, Value: op.Swap.Token, TTL: 1}}
	op.Done(op)
}

// startReleasesBehindAcquire sends commands of which the first stays undecided. One release has run,
// and another is in flight.
func startReleasesBehindAcquire(t *testing.T, s *Server, q *fakeQuorum, addr string) (*testConn, []*redlock.Op) {
	t.Helper()
	c := dial(t, addr)
	c.send("SET a 1 NX PX 60000", "DELEX b IFEQ 1", "PING", "DELEX c IFEQ 1", "GET d")
	ops := q.take(4)
	eventually(t, "the commands are committed", func() bool { return s.list()[0].pipeline.State().Pending == 5 })
	deleteMine(ops[1])
	return c, ops
}

func TestClosedConnectionAnswersWhatMayHaveRun(t *testing.T) {
	for name, end := range map[string]func(*Server){
		"the shutdown times out": func(s *Server) { _ = s.Shutdown(context.Background()) },
		"CLIENT KILL times out":  func(s *Server) { s.list()[0].Killer.Kill() },
		"it is evicted":          func(s *Server) { s.list()[0].pipeline.Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			q := newFakeQuorum()
			s, addr := serve(t, Config{ShutdownTimeout: 10 * time.Millisecond}, q)
			c, _ := startReleasesBehindAcquire(t, s, q, addr)
			end(s)
			c.want(closingError, ":1", "+PONG", closingError)
			c.wantEnd() // the read may be repeated
			q.await(t, 0, 4)
		})
	}
}

func TestClientKillLetsStartedCommandsFinish(t *testing.T) {
	serveVirtual(t, Config{}, func(t *testing.T, s virtualServer) {
		victim := s.dial()
		victim.send("DELEX b IFEQ 1")
		op := s.q.take(1)[0]
		s.dial().say("CLIENT KILL TYPE normal", ":1")
		time.Sleep(killGrace / 2)
		deleteMine(op)
		victim.expect(":1")
		victim.wantEnd()
	})
}

// The connection dies while its reader is in the middle of a batch, so some jobs are not committed yet.
func TestEveryStartedCommandOfAKilledBatchIsAnswered(t *testing.T) {
	const commands, killAt = 40, 10
	var s *Server
	var started atomic.Int32
	q := newFakeQuorum()
	q.start = func(*redlock.Op) {
		if started.Add(1) == killAt {
			s.list()[0].pipeline.Kill()
		}
	}
	s, addr := serve(t, Config{}, q)
	c := dial(t, addr)
	var batch strings.Builder
	for i := range commands {
		fmt.Fprintf(&batch, "DELEX lock%d IFEQ 1\r\n", i)
	}
	if _, err := io.WriteString(c.TCPConn, batch.String()); err != nil {
		t.Fatal(err)
	}
	for range killAt {
		c.want(closingError)
	}
	c.wantEnd()
	q.await(t, 0, killAt)
}

// The data write waits for the acquire's reply when the client is killed.
func TestKilledClientStartsNoFurtherCommand(t *testing.T) {
	t.Parallel()
	var locks *masters.Cluster
	_, s, addr := runData(t, func(c *Config) { locks = c.Locks.(*masters.Cluster) })
	victim, resume := dial(t, addr), holdGroup(t, locks, "lock:count")
	sendBatch(victim, "INCR lock:count", "SET cached 1")
	eventually(t, "the write waits", func() bool { return len(s.list()) == 1 && s.list()[0].pipeline.State().Pending == 1 })
	s.list()[0].stop() // as Kill does, but without its time limit
	resume()
	victim.want(":1")
	victim.wantEnd()
	if got := sayAll(t, addr, "EXISTS cached"); !strings.HasPrefix(got, ":0") {
		t.Errorf("got %q, want no key", got)
	}
}

// unconfirmed are masters that can stop confirming the migration phase, as a lost quorum does.
type unconfirmed struct {
	placed
	lost atomic.Bool
}

func (u *unconfirmed) Phase() (membership.Phase, time.Duration, bool) {
	phase, at, _ := u.placed.Phase()
	return phase, at, !u.lost.Load()
}

func TestWithheldReleaseGetsAnError(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*unconfirmed, *Server){
		"the quorum is lost":   func(u *unconfirmed, _ *Server) { u.lost.Store(true); u.ahead.Add(int64(moving.Patience)) },
		"the locks have moved": func(u *unconfirmed, s *Server) { u.begin(s, membership.OnData) },
	} {
		t.Run(name, func(t *testing.T) {
			locks := new(unconfirmed)
			_, s, addr := runData(t, func(c *Config) {
				locks.Cluster = c.Locks.(*masters.Cluster)
				c.Locks = locks
			})
			c, other := dial(t, addr), dial(t, addr)
			c.send("SET lock:a 1 NX PX 600000")
			c.want("+OK")
			resume := holdGroup(t, locks.Cluster, "lock:count")
			c.send("INCR lock:count", "DEL lock:a")
			eventually(t, "the release has run", func() bool {
				other.send("EXISTS lock:a")
				line, _ := other.r.ReadString('\n')
				return line == ":0\r\n"
			})
			fault(locks, s)
			resume()
			c.want(closingError, closingError)
			c.wantEnd()
		})
	}
}

// The backend answers two of three commands, whose replies share a slot.
func TestRepliesBeforeABackendsFailureAreDelivered(t *testing.T) {
	t.Parallel()
	redis := realredis.Run(t)
	_, addr := serveBackend(t, cutBefore(t, redis.Addr, ":1002\r\n", ":1003\r\n"), patience)
	redis.Must("SET n 1000")
	c := dial(t, addr)
	if _, err := io.WriteString(c.TCPConn, "INCR n\r\nINCR n\r\nINCR n\r\n"); err != nil {
		t.Fatal(err)
	}
	c.want(":1001", ":1002")
	c.wantEnd()
}

// cutBefore relays connections to a server, and ends one between two lines of its replies. It
// holds the first line until the second arrives, so the proxy has sent both commands by then.
func cutBefore(t *testing.T, target, last, lost string) string {
	t.Helper()
	return relayWith(t, func() string { return target }, func(to io.Writer, from io.Reader) {
		for replies := bufio.NewReader(from); ; {
			line, err := replies.ReadString('\n')
			if line == last {
				if next, err := replies.ReadString('\n'); next != lost {
					t.Errorf("the reply after %q is %q, %v; want %q", last, next, err, lost)
				}
			}
			if _, writeErr := io.WriteString(to, line); err != nil || writeErr != nil || line == last {
				return
			}
		}
	})
}
