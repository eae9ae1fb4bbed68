package e2e

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"

	"redlock-proxy/integration/internal/tier"
)

// locker takes a lock, waiting for it, and returns what releases it.
type locker func(ctx context.Context, key string) (unlock func() error, err error)

// lockers are the lock libraries, each polling fast.
var lockers = map[string]func(t *testing.T, addr string) locker{
	"redsync with go-redis": redsyncLocker("go-redis"),
	"redsync with redigo":   redsyncLocker("redigo"),
	"redsync with rueidis":  redsyncLocker("rueidis"),
	"redislock":             redislockLocker,
}

const (
	retryDelay = 2 * time.Millisecond
	work       = 300 * time.Microsecond // what a holder does with its lock
)

func redsyncLocker(driver string) func(t *testing.T, addr string) locker {
	return func(t *testing.T, addr string) locker {
		rs := redsync.New(redsyncPools[driver](t, addr))
		return func(ctx context.Context, key string) (func() error, error) {
			m := patientMutex(rs, key, redsync.WithTries(1<<20), redsync.WithRetryDelay(retryDelay))
			if err := m.LockContext(ctx); err != nil {
				return nil, err
			}
			return func() error {
				_, err := m.Unlock()
				return err
			}, nil
		}
	}
}

func redislockLocker(t *testing.T, addr string) locker {
	client := openRedislock(t, addr)
	return func(ctx context.Context, key string) (func() error, error) {
		opt := &redislock.Options{RetryStrategy: redislock.LinearBackoff(retryDelay)}
		lock, err := client.Obtain(ctx, key, 30*time.Second, opt)
		if err != nil {
			return nil, err
		}
		return func() error { return lock.Release(context.Background()) }, nil
	}
}

// contest lets callers take one lock again and again and reports when two of
// them have it.
type contest struct {
	inside   atomic.Int32 // callers that believe to hold the lock
	overlaps atomic.Int32
	done     atomic.Int32 // rounds
	atRound  int32        // when to call at, 0: never
	at       func()
}

// run makes rounds by each of the lockers, one caller each.
func (c *contest) run(t *testing.T, lockers []locker, rounds int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var callers sync.WaitGroup
	for _, lock := range lockers {
		callers.Go(func() {
			for range rounds {
				if err := c.round(ctx, lock); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	if n := c.overlaps.Load(); n > 0 {
		t.Errorf("two callers held the lock at once, %d times", n)
	}
	if got, want := int(c.done.Load()), rounds*len(lockers); got != want {
		t.Errorf("%d rounds were won, want %d", got, want)
	}
}

func (c *contest) round(ctx context.Context, lock locker) error {
	unlock, err := lock(ctx, "contended")
	if err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	if c.inside.Add(1) != 1 {
		c.overlaps.Add(1)
	}
	if c.done.Add(1) == c.atRound {
		c.at()
	}
	time.Sleep(work)
	c.inside.Add(-1)
	if err := unlock(); err != nil {
		return fmt.Errorf("unlock: %w", err)
	}
	return nil
}

// repeat is n times the same locker.
func repeat(n int, lock locker) []locker {
	all := make([]locker, n)
	for i := range all {
		all[i] = lock
	}
	return all
}

func TestCallersNeverHoldOneLockAtOnceWhileAMasterDies(t *testing.T) {
	tier.Set(t, tier.Load)
	for name, open := range lockers {
		for _, n := range []int{3, 5} {
			t.Run(fmt.Sprintf("%s, %d masters", name, n), func(t *testing.T) {
				m := startMasters(t, n)
				p := startProxy(t, m)
				c := contest{atRound: 200, at: m[n-1].Kill}
				// The others are still a majority, so nobody may see an error.
				c.run(t, repeat(8, open(t, p.Addr)), 50)
			})
		}
	}
}

func TestTwoProxiesNeverHaveTwoWinners(t *testing.T) {
	tier.Set(t, tier.Load)
	for _, n := range []int{3, 5} {
		t.Run(fmt.Sprintf("%d masters", n), func(t *testing.T) {
			m := startMasters(t, n)
			one, two := startProxy(t, m), startProxy(t, m)
			var callers []locker
			for name := range lockers {
				callers = append(callers, repeat(2, lockers[name](t, one.Addr))...)
				callers = append(callers, repeat(2, lockers[name](t, two.Addr))...)
			}
			new(contest).run(t, callers, 30)
			m.waitEmpty(t, soon)
		})
	}
}

// TestALockThatAMasterMissedIsNotGrantedAgain: one master hangs while locks are
// taken, so they rest on the other two. Whatever command asks for them afterwards,
// also one that does something to a key whoever holds it, is told that they are
// held (pitfall 51).
func TestALockThatAMasterMissedIsNotGrantedAgain(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	const locks = 99
	m[0].Freeze()
	for i := range locks {
		expect(t, c, "+OK", acquire(fmt.Sprint("missed:", i), "mine", lockTTL)...)
	}
	waitVotes(t, p, m[0].Addr(), 0, soon) // it will not execute them late
	m[0].Thaw()
	waitVotes(t, p, m[0].Addr(), 1, soon)
	for i := range locks {
		key := fmt.Sprint("missed:", i)
		switch i % 3 {
		case 0:
			expect(t, c, "+OK", "MULTI")
			expect(t, c, "+QUEUED", "SETNX", key, "other")
			expect(t, c, "+QUEUED", "PEXPIRE", key, lockTTL)
			expect(t, c, "[:0 :1]", "EXEC")
		case 1:
			expect(t, c, ":0", "EVAL", "local got = redis.call('setnx', KEYS[1], ARGV[1]) redis.call('pexpire', KEYS[1], ARGV[2]) return got", "1", key, "other", lockTTL)
		case 2:
			expect(t, c, `"mine"`, "GETSET", key, "other")
		}
	}
}

// TestManyConnectionsWriteOneKey, as redis-benchmark does, which ends at the first
// error (pitfall 53).
func TestManyConnectionsWriteOneKey(t *testing.T) {
	tier.Set(t, tier.Stress)
	p := startProxy(t, startMasters(t, 3))
	_, port, _ := net.SplitHostPort(p.Addr)
	out, err := exec.Command("redis-benchmark", "-p", port, "-t", "set,get,incr", "-n", "5000", "-q").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "INCR: ") || strings.Contains(string(out), "rror") {
		t.Errorf("%v: %s", err, out)
	}
}
