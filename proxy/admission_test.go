package proxy

import (
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/admission"
	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
)

type gatedQuorum struct {
	*fakeQuorum
	gate *admission.Gate
}

func (q gatedQuorum) Admission() *admission.Gate { return q.gate }

// serveGated serves a quorum whose gate is full. After Unreserve(1) it admits one command at a time.
func serveGated(t *testing.T, cfg Config) (q gatedQuorum, s *Server, addr string) {
	q.fakeQuorum = newFakeQuorum()
	q.gate = admission.New(q.Now, timing.For(time.Hour), func() bool { return true })
	for !q.gate.Full() {
		q.gate.TryReserve(1)
	}
	s, addr = serveAny(t, cfg, q)
	return q, s, addr
}

func awaitAtGate(t *testing.T, readers int) {
	t.Helper()
	waiting, stacks := regexp.MustCompile(`\[select\]:\n.*(\(\*Gate\)\.Reserve|followAcquire)`), make([]byte, 4<<20)
	eventually(t, "the readers at the gate", func() bool {
		return len(waiting.FindAll(stacks[:runtime.Stack(stacks, true)], -1)) == readers
	})
}

func TestHoldersPassTheGateFirst(t *testing.T) {
	for commands, overtakes := range map[string]bool{
		"DEL k": true, "PEXPIRE k 9000": true, "GET k": true, "WATCH k": true, "REDLOCK KEEP k v 9000": true,
		"MULTI; PEXPIRE k 9000; EXEC": true,
		`EVAL "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end" 1 k v`: true,

		"SET k v NX PX 9000": false, "SETNX k v": false, "SET k v PX 9000": false, "REDLOCK LOCK k v 9000": false,
		"MULTI; SETNX k v; PEXPIRE k 9000; EXEC":                                    false,
		`EVAL "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', 9000)" 1 k v`: false,
	} {
		t.Run(commands, func(t *testing.T) {
			q, s, addr := serveGated(t, Config{})
			// A script's first call classifies it, so the command is sent twice.
			for i, lines := range []string{"SET first v NX PX 9000", commands, commands} {
				dial(t, addr).send(strings.Split(lines, "; ")...)
				awaitAtGate(t, i+1)
			}
			q.gate.Unreserve(1)
			if last := string(q.take(3)[2].Swap.Key); (last == "first") != overtakes {
				t.Errorf("the last key was %q; want overtaking: %v", last, overtakes)
			}
			for _, sess := range s.list() {
				sess.pipeline.Kill()
			}
		})
	}
}

func TestFullGateDelaysOnlyCommandsForTheMasters(t *testing.T) {
	q, _, addr := serveGated(t, Config{})
	c := dial(t, addr)
	sendBatch(c, "PING", "SET k v NX PX 9000")
	c.want("+PONG")
	awaitAtGate(t, 1)
	q.gate.Unreserve(1)
	done(q.take(1)[0])
	c.want("+OK")
	eventually(t, "the end of the reservation", func() bool { return q.gate.TryReserve(1) })
	c.send("PING")
	c.want("+PONG")
}

func TestEvictionEndsTheWaitAtTheGate(t *testing.T) {
	q, s, addr := serveGated(t, Config{})
	c := dial(t, addr)
	c.send("SET k " + strings.Repeat("v", 40<<10) + " NX PX 9000")
	awaitAtGate(t, 1)
	small := dial(t, addr)
	small.send("SET small " + strings.Repeat("v", 20<<10) + " NX PX 9000")
	awaitAtGate(t, 2)
	s.evict(32 << 10)
	c.wantEnd()
	awaitAtGate(t, 1)
	q.gate.Unreserve(1)
	done(q.take(1)[0])
	small.want("+OK")
	if wantReleased(t, s); q.started() > 0 {
		t.Error("the command was started")
	}
}

func TestAcquireRunsIfItsClientClosesItsSideAtTheGate(t *testing.T) {
	q, _, addr := serveGated(t, Config{OpTimeout: time.Millisecond})
	c := dial(t, addr)
	c.send("SET k v NX PX 9000")
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	awaitAtGate(t, 1)
	time.Sleep(10 * time.Millisecond) // many timeouts
	q.gate.Unreserve(1)
	done(q.take(1)[0])
	c.want("+OK")
}

func TestReleaseDoesNotOvertakeTheAcquireOfItsToken(t *testing.T) {
	const release = `EVAL "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end" 1 k `
	for _, acquire := range []string{
		"SET k the-token NX PX 9000", "REDLOCK LOCK k the-token 9000", "MULTI; SETNX k the-token; PEXPIRE k 9000; EXEC",
	} {
		for command, overtakes := range map[string]bool{
			release + "the-token": false, "DELEX k IFEQ the-token": false,
			release + "another-token": true, "DELEX other IFEQ the-token": true,
		} {
			t.Run(acquire+"/"+command, func(t *testing.T) {
				q, s, addr := serveGated(t, Config{})
				for i, lines := range []string{acquire, command} {
					dial(t, addr).send(strings.Split(lines, "; ")...)
					awaitAtGate(t, i+1)
				}
				q.gate.Unreserve(1)
				if got := q.take(2)[0].Swap.Mine.Effect == redlock.Delete; got != overtakes {
					t.Errorf("the release came first: %v, want %v", got, overtakes)
				}
				for _, sess := range s.list() {
					sess.pipeline.Kill()
				}
			})
		}
	}
}

func TestReleaseGoesOnIfTheAcquireBeforeItIsEvicted(t *testing.T) {
	q, s, addr := serveGated(t, Config{})
	dial(t, addr).send("SET k the-token NX PX 9000")
	awaitAtGate(t, 1)
	evicted, c := s.list()[0], dial(t, addr)
	c.send("DELEX k IFEQ the-token")
	awaitAtGate(t, 2)
	evicted.pipeline.Kill()
	awaitAtGate(t, 1)
	q.gate.Unreserve(1)
	absent(q.take(1)[0])
	c.want(":0")
}
