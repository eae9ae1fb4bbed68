package proxy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// keeper is a client in virtual time.
type keeper struct {
	t *testing.T
	net.Conn
	replies *bufio.Reader
}

func newKeeper(t *testing.T, s *Server) *keeper {
	c := openSession(s)
	t.Cleanup(func() { c.Close() })
	return &keeper{t, c, bufio.NewReader(c)}
}

func (k *keeper) send(command string) { fmt.Fprint(k, command+"\r\n") }

func (k *keeper) say(command, want string) {
	k.t.Helper()
	sent(k.t, k, k.replies, command, want)
	synctest.Wait() // until the proxy knows, too, that it was read
}

// answered wants an answer to what was sent after so long, or a little later.
func (k *keeper) answered(want string, after time.Duration) {
	k.t.Helper()
	const slack = 300 * time.Millisecond // of a timeout of the masters
	began := time.Now()
	line, err := k.replies.ReadString('\n')
	if took := time.Since(began); err != nil || strings.TrimSpace(line) != want || took < after || took > after+slack {
		k.t.Errorf("got %q, %v after %v, want %s after %v", line, err, took, want, after)
	}
}

// keepStory runs f with a server over embedded masters, in virtual time.
func keepStory(t *testing.T, f func(t *testing.T, s *Server)) {
	keepStoryAt(t, stage.Unified, f)
}

// keepStoryAt is keepStory at a given stage.
func keepStoryAt(t *testing.T, first stage.Stage, f func(t *testing.T, s *Server)) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := masters.Open(masters.Config{Embedded: 3, FirstStage: &first, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks, cfg.IdleTimeout = locks, 15*time.Second })
		f(t, s)
	})
}

func TestALockIsKeptAsLongAsItsConnectionLives(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		holder, other := newKeeper(t, s), newKeeper(t, s)
		holder.say("SET lock a NX PX 3000", "+OK")
		holder.send("REDLOCK KEEP lock a 3000")
		for range 60 {
			time.Sleep(time.Second)
			other.say("SET lock b NX PX 3000", "$-1")
			s.park(time.Now())
		}
		if n := metric(t, s, "locks_kept"); n != "1" {
			t.Errorf("%s locks are kept, want 1", n)
		}
		holder.Close()
		synctest.Wait()
		if n := metric(t, s, "locks_kept"); n != "0" {
			t.Errorf("%s locks are kept, want none", n)
		}
		other.say("SET lock b NX PX 3000", "$-1")        // the holder may be alive behind a broken connection
		time.Sleep(3*time.Second + 100*time.Millisecond) // copies outlive the lease a little
		other.say("SET lock b NX PX 3000", "+OK")
	})
}

func TestWhatEndsAKeptLock(t *testing.T) {
	for _, tt := range []struct {
		name, keep string
		end        string // said by somebody else after a second
		want       string
		after      time.Duration
	}{
		{"a release", "REDLOCK KEEP lock a 9000", "DELEX lock IFEQ a → :1", "RELEASED", 3 * time.Second},
		{"another holder", "redlock keep lock a 9000", "SET lock b PX 9000 → +OK", "LOST", 3 * time.Second},
		{"the end of the wait", "REDLOCK KEEP lock a 9000 WAIT 2000", "PING → +PONG", "AGAIN", 2 * time.Second},
		{"a long wait", "REDLOCK KEEP lock a 9000 wait 8000", "PING → +PONG", "AGAIN", 8 * time.Second},
		{"a release, in a long wait", "REDLOCK KEEP lock a 9000 WAIT 8000", "DEL lock → :1", "RELEASED", 3 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			keepStory(t, func(t *testing.T, s *Server) {
				holder, other := newKeeper(t, s), newKeeper(t, s)
				holder.say("SET lock a NX PX 20000", "+OK")
				holder.send(tt.keep)
				time.Sleep(time.Second)
				command, reply, _ := strings.Cut(tt.end, " → ")
				other.say(command, reply)
				holder.answered("+"+tt.want, tt.after-time.Second)
				holder.say("PING", "+PONG")
			})
		})
	}
}

// TestTheHolderIsToldBeforeItsLockCanLapse: with a third of the lease left, when no quorum
// renews it, however that fails.
func TestTheHolderIsToldBeforeItsLockCanLapse(t *testing.T) {
	// Not 0: Go 1.26 runs a due timer of a synctest bubble at once, and its race detector
	// crashes if another thread is running one too.
	for _, takes := range []time.Duration{time.Nanosecond, 200 * time.Millisecond} {
		for _, lease := range []time.Duration{time.Second, 9 * time.Second, 24 * time.Hour} {
			t.Run(fmt.Sprint(lease, takes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					began, renewals := time.Now(), 0
					q := newFakeQuorum()
					q.now = func() time.Duration { return time.Since(began) }
					q.start = func(op *redlock.Op) {
						renewals++
						if op.Outcome = (redlock.Outcome{Applied: true, Case: redlock.CaseMine}); renewals == 1 {
							op.Done(op)
							return
						}
						time.AfterFunc(min(takes, q.deadline-q.now()), func() {
							op.Outcome = redlock.Outcome{Err: errors.New("nobody answers")}
							op.Done(op)
						})
					}
					s := newFakeServer(Config{Logger: slog.New(slog.DiscardHandler)}, q)
					holder := newKeeper(t, s)
					holder.send(fmt.Sprintf("REDLOCK KEEP lock a %d", lease.Milliseconds()))
					line, err := holder.replies.ReadString('\n')
					if told := time.Since(began); line != "+LOST\r\n" || told > lease*2/3 || told < lease/2 {
						t.Errorf("told %q, %v after %v", line, err, told)
					}
					if renewals < 3 {
						t.Errorf("%d renewals, want more than one attempt", renewals)
					}
					q.check(t)
				})
			})
		}
	}
}

// TestAProxyThatWasPausedRenewsNothing that may have lapsed meanwhile.
func TestAProxyThatWasPausedRenewsNothing(t *testing.T) {
	t.Run("by itself", func(t *testing.T) { pausedProxy(t, "", 2*time.Second) })
	t.Run("asked for something else", func(t *testing.T) { pausedProxy(t, "PING", 0) })
}

func pausedProxy(t *testing.T, then string, answered time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		began, pause := time.Now(), atomic.Int64{}
		q := newFakeQuorum()
		q.now = func() time.Duration { return time.Since(began) + time.Duration(pause.Load()) }
		q.start = func(op *redlock.Op) {
			op.Outcome = redlock.Outcome{Applied: true, Case: redlock.CaseMine}
			op.Done(op)
		}
		s := newFakeServer(Config{Logger: slog.New(slog.DiscardHandler)}, q)
		holder := newKeeper(t, s)
		holder.send("REDLOCK KEEP lock a 9000")
		time.Sleep(time.Second)
		pause.Store(int64(5 * time.Second))
		if then != "" {
			holder.send(then)
		}
		holder.answered("+LOST", answered)
	})
}

func TestKeepGivesWayToWhatIsBehindIt(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		holder := newKeeper(t, s)
		holder.say("SET lock a NX PX 3000", "+OK")
		for _, pause := range []time.Duration{0, time.Second} {
			holder.send("REDLOCK KEEP lock a 3000")
			time.Sleep(pause)
			holder.send("PING")
			holder.answered("+AGAIN", 0)
			holder.answered("+PONG", 0)
		}
		holder.send("REDLOCK KEEP lock a 3000\r\nDELEX lock IFEQ a")
		holder.answered("+AGAIN", 0)
		holder.answered(":1", 0)
	})
}

func TestAProxyThatStopsTellsItsKeepersFirst(t *testing.T) {
	for name, stop := range map[string]func(s *Server){
		"parting":  (*Server).Part,
		"shutdown": func(s *Server) { go s.Shutdown(context.Background()) },
	} {
		t.Run(name, func(t *testing.T) {
			keepStory(t, func(t *testing.T, s *Server) {
				holder, idle := newKeeper(t, s), newKeeper(t, s)
				idle.say("SET lock a NX PX 3000", "+OK")
				holder.send("REDLOCK KEEP lock a 3000")
				time.Sleep(10 * time.Second)
				stop(s)
				holder.answered("+AGAIN", 0)
				if b, err := holder.replies.ReadByte(); err == nil {
					t.Errorf("got %q, want the end", b)
				}
			})
		})
	}
}

func TestKeepRefusesBadInput(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		c.say("SET lock a NX PX 3000", "+OK")
		c.say("HSET hash a b", ":1")
		for _, line := range []string{
			"REDLOCK KEEP free a 3000 → -" + errNotHeld,
			"REDLOCK KEEP lock b 3000 → -" + errNotHeld,
			"REDLOCK KEEP hash a 3000 → -" + errNotPlain,
			"REDLOCK KEEP {hash}x a 3000 → -" + errNotHeld,
			"REDLOCK KEEP lock a 999 → -ERR the lease must be from 1000 to 86400000 milliseconds (one day)",
			"REDLOCK KEEP lock a 86400001 → -ERR the lease must be from 1000 to 86400000 milliseconds (one day)",
			"REDLOCK KEEP lock a long → -ERR the lease must be from 1000 to 86400000 milliseconds (one day)",
			"REDLOCK KEEP lock a → -ERR wrong number of arguments for 'redlock|keep' command",
			"REDLOCK KEEP lock a 3000 WAIT → -ERR syntax error: REDLOCK KEEP key token lease-ms [WAIT ms]; WAIT must be at least 1 ms and shorter than the lease",
			"REDLOCK KEEP lock a 3000 WAIT 3000 → -ERR syntax error: REDLOCK KEEP key token lease-ms [WAIT ms]; WAIT must be at least 1 ms and shorter than the lease",
			"REDLOCK KEEP redlock-proxy:x a 3000 → -ERR keys that begin with 'redlock-proxy:' belong to this proxy and are reserved; use another prefix",
			"MULTI → +OK",
			"REDLOCK KEEP lock a 3000 → -ERR redlock-proxy: REDLOCK inside MULTI is not served: " + whyInMulti,
			"DISCARD → +OK",
		} {
			command, reply, _ := strings.Cut(line, " → ")
			c.say(command, reply)
		}
		c.send(`EVAL "return redis.call('REDLOCK', 'KEEP', KEYS[1], 'a', 3000)" 1 lock`)
		if line, _ := c.replies.ReadString('\n'); !strings.HasPrefix(line, "-ERR") {
			t.Errorf("in a script: %q", line)
		}
	})
}
