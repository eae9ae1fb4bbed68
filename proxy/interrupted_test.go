package proxy

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/redlock"
)

// verdict ends an operation of the fake quorum.
type verdict = func(*redlock.Op)

func endWith(op *redlock.Op, out redlock.Outcome) {
	op.Outcome = out
	op.Done(op)
}

func leftSplit(op *redlock.Op) {
	endWith(op, redlock.Outcome{Case: redlock.CaseOther, State: redlock.State{Kind: redlock.Text, TTL: 1}, Interrupted: true})
}

func voided(op *redlock.Op) {
	endWith(op, redlock.Outcome{Err: &redlock.NoQuorumError{}, Interrupted: true})
}

func voidedAtDeadline(op *redlock.Op) {
	endWith(op, redlock.Outcome{Err: &redlock.NoQuorumError{}, Interrupted: true, Elapsed: time.Minute})
}

func undecided(op *redlock.Op) { endWith(op, redlock.Outcome{Err: &redlock.NoQuorumError{}}) }

// decide ends all operations in flight in the given order. No other may start before the last ends.
func (s virtualServer) decide(verdicts []verdict, order []int) {
	s.t.Helper()
	s.wantStarted(len(verdicts))
	ops := s.q.take(len(verdicts))
	for _, i := range order {
		s.wantStarted(0)
		verdicts[i](ops[i])
	}
}

func (s virtualServer) wantStarted(want int) {
	s.t.Helper()
	if synctest.Wait(); s.q.started() != want {
		s.t.Fatalf("%d operations started, want %d", s.q.started(), want)
	}
}

// wantPrefixes reads one line for each prefix.
func (k *keeper) wantPrefixes(prefixes string) {
	k.t.Helper()
	for want := range strings.FieldsSeq(prefixes) {
		if got, err := k.replies.ReadString('\n'); !strings.HasPrefix(got, want) {
			k.t.Errorf("got %q, %v; want %s", got, err, want)
		}
	}
}

const (
	anAcquire = "SET k a NX PX 100\r\n"
	aRead     = "EXISTS k\r\n"
	aWrite    = "DELEX k IFEQ c\r\n"
)

var interruptions = []struct {
	name, commands string
	rounds         [][]verdict
	want           string
}{
	{"no contention", anAcquire + aRead + aWrite, [][]verdict{{done, done}, {deniedBy}}, "+OK :1 :0"},
	{"split vote", anAcquire + aRead + aRead + aWrite, [][]verdict{{leftSplit, absent, undecided}, {done}, {done, done}, {deniedBy}}, "+OK :1 :1 :0"},
	{"split vote and QUIT", anAcquire + aRead + "QUIT", [][]verdict{{leftSplit, absent}, {done}, {done}}, "+OK :1 +OK"},
	{"voided acquire", anAcquire + aRead, [][]verdict{{voided, voided}, {done}, {done}}, "+OK :1"},
	{"voided read", aRead + aRead + anAcquire, [][]verdict{{voided, absent}, {absent}, {absent}, {done}}, ":0 :0 +OK"},
	{"winner's read fails", anAcquire + aRead + aWrite, [][]verdict{{done, undecided}, {done}, {deniedBy}}, "+OK :1 :0"},
	{"loser reads no holder", anAcquire + aRead + aRead, [][]verdict{{deniedBy, absent, absent}, {done}, {done}}, "$-1 :1 :1"},
	{"holder has released", anAcquire + aRead, [][]verdict{{deniedBy, absent}, {absent}}, "$-1 :0"},
	{"no quorum", anAcquire + aRead, [][]verdict{{undecided, undecided}, {undecided}}, "-NOQUORUM -NOQUORUM"},
	{"deadline", anAcquire + aRead, [][]verdict{{voidedAtDeadline, voidedAtDeadline}}, "-NOQUORUM -NOQUORUM"},
	{"released over another connection", anAcquire, [][]verdict{{leftSplit}}, "$-1"},
}

func TestInterruptedCommandsAreRepeatedInOrder(t *testing.T) {
	random := testenv.Rand(t)
	for _, tt := range interruptions {
		t.Run(tt.name, func(t *testing.T) {
			for range 12 {
				serveVirtual(t, Config{}, func(_ *testing.T, s virtualServer) {
					c := s.dial()
					c.send(strings.TrimSpace(tt.commands))
					var replies sync.WaitGroup
					replies.Go(func() { c.wantPrefixes(tt.want) })
					for _, round := range tt.rounds {
						s.decide(round, random.Perm(len(round)))
					}
					s.wantStarted(0)
					replies.Wait()
				})
			}
		})
	}
}

func TestInterruptedReadsKeepTheirPlaceInALongPipeline(t *testing.T) {
	random := testenv.Rand(t)
	forms := []string{"GET k%d", "GET k%d", "SET k%d a NX PX 1000", "SET k%d b NX PX 1000", "DELEX k%d IFEQ a", "DELEX k%d IFEQ b"}
	var commands []string
	for range 300 {
		commands = append(commands, fmt.Sprintf(forms[random.IntN(len(forms))], random.IntN(3)))
	}
	want := transcript(t, commands, 1)
	if got := answersTo(t, &model{interrupts: true}, commands, len(commands)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// halfClosingConn ends its input after one read.
type halfClosingConn struct {
	net.Conn
	read bool
}

func (c *halfClosingConn) Read(b []byte) (int, error) {
	if c.read {
		return 0, io.EOF
	}
	c.read = true
	return c.Conn.Read(b)
}

func TestHalfClosedContenderIsNotToldThatAFreeLockIsHeld(t *testing.T) {
	serveVirtual(t, Config{}, func(_ *testing.T, s virtualServer) {
		client, server := net.Pipe()
		c := s.attach(client, &halfClosingConn{Conn: server})
		c.send(anAcquire + "EXISTS k")
		s.decide([]verdict{leftSplit, done}, []int{0, 1})
		c.wantPrefixes("-NOQUORUM :1")
	})
}

func TestReadAfterAnAcquireInTheRegisterSeesItsGrant(t *testing.T) {
	handOver := func(op *redlock.Op) {
		endWith(op, redlock.Outcome{Case: redlock.CaseWrong, Handover: new(redlock.Handover)})
	}
	random := testenv.Rand(t)
	for _, first := range [][]verdict{{handOver, absent, absent}, {handOver, deniedBy, handOver}, {leftSplit, absent, handOver}} {
		for range 6 {
			keepStory(t, func(t *testing.T, s *Server) {
				q := newFakeQuorum()
				q.now = s.cfg.Locks.Now
				c := newKeeper(t, newServer(s.cfg, func(int) (quorum, error) { return q, nil }))
				c.send("SET k a NX PX 9000\r\nGET k\r\nGET k")
				ops := q.take(3)
				synctest.Wait()
				q.start = handOver
				for _, i := range random.Perm(3) {
					first[i](ops[i])
					synctest.Wait()
				}
				c.expect("+OK $1 a $1 a")
			})
		}
	}
}

// An acquire that may queue cannot be rewound. If it joined an undecided acquire, the earlier ones
// could no longer be repeated, and would be denied a free lock.
func TestQueueingAcquireDoesNotPreventARepetition(t *testing.T) {
	serveVirtual(t, Config{}, func(_ *testing.T, s virtualServer) {
		s.q.join = func(op, _ *redlock.Op) bool { return string(op.Swap.Absent.Value) == "waiter" }
		c := s.dial()
		c.send(anAcquire + aRead + anAcquire + "REDLOCK LOCK k waiter 100 WAIT 50")
		s.decide([]verdict{leftSplit, absent, leftSplit}, []int{0, 1, 2})
		s.decide([]verdict{done}, []int{0})
		c.wantPrefixes("+OK")
	})
}
