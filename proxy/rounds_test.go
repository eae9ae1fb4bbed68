package proxy

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/register"
)

const (
	hashLock   = `EVAL "if redis.call('exists',KEYS[1])==1 then return 0 end redis.call('hincrby',KEYS[1],'me',1) return redis.call('pexpire',KEYS[1],30000)" 1 k`
	hashUnlock = `EVAL "redis.call('hdel',KEYS[1],'me') redis.call('set',KEYS[2],1,'px',9000) return 1" 2 k ` + unlockMarker
)

// roundCounter is two connections to one proxy, in virtual time. Its masters answer at once.
type roundCounter struct {
	t     *testing.T
	a, b  *keeper
	r     *register.Register
	clock *heldClock
	s     *Server
}

// heldClock starts none of the register's goroutines before a given time.
type heldClock struct {
	redlock.Clock
	until atomic.Int64
	delay atomic.Int64 // the shortest wait before each of them starts
}

func (c *heldClock) AfterFunc(d time.Duration, f func()) {
	c.Clock.AfterFunc(max(d, time.Duration(c.delay.Load()), time.Duration(c.until.Load())-c.Now()), f)
}

func countRounds(t *testing.T, f func(c roundCounter), consensusKeys ...string) {
	synctest.Test(t, func(t *testing.T) {
		clock := &heldClock{Clock: redlock.SystemClock()}
		locks, err := masters.Open(masters.Config{Embedded: 3, ConsensusKeys: consensusKeys, Clock: clock, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks = locks })
		r, err := locks.Register(0)
		if err != nil {
			t.Fatal(err)
		}
		f(roundCounter{t, newKeeper(t, s), newKeeper(t, s), r, clock, s})
	})
}

// pipe sends a pipeline on connection a, and lets the proxy read all of it before the register runs
// a command. Virtual time advances only when the connection's reader is blocked.
func (c roundCounter) pipe(commands ...string) []string {
	c.clock.until.Store(int64(c.clock.Now() + time.Nanosecond))
	return c.a.pipe(commands...)
}

// want checks how many rounds f sends, and for how long it waits.
//
// The register proposes only when all goroutines are blocked. An Accept could otherwise overtake the
// previous one on its way to the last master, which would fall behind and cost a further round.
func (c roundCounter) want(what string, rounds uint64, wait time.Duration, f func()) {
	c.t.Helper()
	const allDelays = time.Microsecond
	c.clock.delay.Store(int64(time.Nanosecond))
	defer c.clock.delay.Store(0)
	before, began := c.r.Stats.Rounds.Load(), time.Now()
	f()
	took := time.Since(began).Truncate(allDelays)
	time.Sleep(allDelays) // rounds after the reply count too
	if got := c.r.Stats.Rounds.Load() - before; got != rounds || took != wait {
		c.t.Errorf("%s: %d rounds in %v, want %d in %v", what, got, took, rounds, wait)
	}
}

func TestRoundsOfALockThatIsHeld(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.want("new name", 2, 0, func() { c.a.say(hashLock, ":1") })
		for _, command := range []string{"PEXPIRE k 30000", hashUnlock, hashLock} {
			time.Sleep(4 * time.Second)
			c.want(command, 1, 0, func() { c.a.say(command, ":1") })
		}
	})
}

// The freeze of a tagged key is renewed by a Prepare every five seconds.
func TestRoundsOfATaggedLock(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		tagged := strings.NewReplacer(" 1 k", " 1 {k}a", " 2 k ", " 2 {k}a ")
		c.want("new name", 2, 0, func() { c.a.say(tagged.Replace(hashLock), ":1") })
		for _, command := range []string{hashUnlock, hashLock} {
			time.Sleep(2 * time.Second)
			c.want(command, 1, 0, func() { c.a.say(tagged.Replace(command), ":1") })
		}
	})
}

func TestUnlockMarkerIsDeletedWithTheNextWrite(t *testing.T) {
	const del = "DEL " + unlockMarker
	for name, tt := range map[string]struct {
		wait time.Duration
		run  func(c roundCounter)
	}{
		"alone": {2 * time.Millisecond, func(c roundCounter) { c.a.say(del, ":1") }},
		"acquire on another connection": {0, func(c roundCounter) {
			c.a.send(del)
			synctest.Wait()
			c.b.say(hashLock, ":1")
			c.a.answered(":1", 0)
		}},
		"acquire on the same connection": {0, func(c roundCounter) {
			c.a.send(del + "\r\n" + hashLock)
			c.a.answered(":1", 0)
			c.a.answered(":1", 0)
		}},
		"another key on the same connection": {0, func(c roundCounter) {
			c.a.send(del + "\r\nSET other t NX PX 9000")
			c.a.answered(":1", 0)
			c.a.answered("+OK", 0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			countRounds(t, func(c roundCounter) {
				c.a.say(hashLock, ":1")
				c.a.say(hashUnlock, ":1")
				c.want(name, 1, tt.wait, func() { tt.run(c) })
				c.b.say("EXISTS "+unlockMarker, ":0")
			})
		})
	}
}

// Each group has a Prepare, an intent and a release. The primary also stores and deletes the commit record.
func TestRepeatedTransactionBeginsWithPrepare(t *testing.T) {
	const script = `EVAL "if not redis.call('set',KEYS[1],'t','nx','px',9000) then return 0 end return redis.call('incr',KEYS[2])" 2 a%[1]d b%[1]d`
	countRounds(t, func(c roundCounter) {
		c.want("first call", 10, 0, func() { c.a.say(fmt.Sprintf(script, 1), ":1") })
		c.want("second call", 8, 0, func() { c.a.say(fmt.Sprintf(script, 2), ":1") })
	})
}
