package proxy

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

func TestEveryCacheableReplyIsInvalidated(t *testing.T) {
	for _, command := range []string{"HGET h f", "GET h", `EVAL "return redis.call('get', 'undeclared')" 0`} {
		keepStory(t, func(t *testing.T, s *Server) {
			c := newKeeper(t, s)
			c.do("HELLO 3")
			c.say("CLIENT TRACKING ON", "+OK")
			began := time.Now()
			c.send(command)
			c.expect("_ >2 $10 invalidate _")
			if took := time.Since(began); took > 300*time.Millisecond {
				t.Errorf("%s: invalidated after %v", command, took)
			}
		})
	}
}

// scriptCounter counts the scripts that a client calls. It slows the client down so
// that virtual time advances even if the client spins.
type scriptCounter struct {
	net.Conn
	calls *atomic.Int64
}

func (c scriptCounter) Write(b []byte) (int, error) {
	c.calls.Add(int64(strings.Count(string(b), "EVALSHA")))
	time.Sleep(time.Millisecond)
	return c.Conn.Write(b)
}

func newRueidisLocker(t *testing.T, s *Server) (rueidislock.Locker, *atomic.Int64) {
	calls := new(atomic.Int64)
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{NoLoopTracking: true, TryNextAfter: patience, KeyValidity: patience,
		ClientOption: rueidis.ClientOption{
			InitAddress: []string{"in-memory:0"}, ForceSingleClient: true,
			DialCtxFn: func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error) {
				return scriptCounter{openSession(s), calls}, nil
			},
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locker.Close)
	return locker, calls
}

func TestRueidislockDoesNotSpin(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		holder, holderCalls := newRueidisLocker(t, s)
		waiter, waiterCalls := newRueidisLocker(t, secondProxy(t, s))
		_, release, err := holder.WithContext(t.Context(), "job")
		if err != nil {
			t.Fatal(err)
		}
		const held = 3100 * time.Millisecond
		began := time.Now()
		time.AfterFunc(held, release)
		_, releaseNext, err := waiter.WithContext(t.Context(), "job")
		if err != nil {
			t.Fatal(err)
		}
		defer releaseNext()
		if late := time.Since(began) - held; late < 0 || late > 100*time.Millisecond {
			t.Errorf("the waiter got the lock %v after its release", late)
		}
		if h, w := holderCalls.Load(), waiterCalls.Load(); h > 50 || w > 90 {
			t.Errorf("the holder called %d scripts and the waiter %d, want at most 50 and 90", h, w)
		}
	})
}
