package proxy

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/proxy/internal/cluster"
	"redlock-proxy/redlock/masters"
)

const drainQuarter = 2 * time.Second

// drainLab is a proxy in virtual time whose drain has just begun.
type drainLab struct {
	*Server
	t     *testing.T
	began time.Time
}

func whileDraining(t *testing.T, f func(t *testing.T, d drainLab), consensusKeys ...string) {
	synctest.Test(t, func(t *testing.T) {
		quiet := slog.New(slog.DiscardHandler)
		locks, err := masters.Open(masters.Config{Embedded: 3, ConsensusKeys: consensusKeys, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks = locks })
		over := make(chan error, 1)
		go func() {
			over <- drain(Config{DrainTime: 4 * drainQuarter, Logger: quiet}, s, nil)
		}()
		defer func() {
			if err := <-over; err != nil {
				t.Error(err)
			}
		}()
		f(t, drainLab{s, t, time.Now()})
	})
}

// pass waits until the drain has taken the step that is due after so many quarters.
func (d drainLab) pass(quarters time.Duration) {
	time.Sleep(time.Until(d.began.Add(quarters * drainQuarter)))
	synctest.Wait()
}

// drainClient fails its test if the proxy closes the connection too early.
type drainClient struct{ *keeper }

func (d drainLab) dial() drainClient { return drainClient{newKeeper(d.t, d.Server)} }

// run sends commands whose replies take one line and are no errors.
func (c drainClient) run(commands ...string) {
	c.t.Helper()
	for _, command := range commands {
		c.send(command)
		if line, err := c.replies.ReadString('\n'); err != nil || strings.HasPrefix(line, "-") {
			c.t.Fatalf("%s: got %q, %v; want a reply", command, line, err)
		}
		synctest.Wait()
	}
}

// wantOpen checks the connection without a command, which would change the proxy's decision.
func (c drainClient) wantOpen() {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(time.Millisecond)) // fails if the connection has ended
	if b, err := c.replies.ReadByte(); !errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatalf("got %q, %v; want an open connection", b, err)
	}
	_ = c.SetReadDeadline(time.Time{})
}

// wantClosed is wantEnd without the wait, during which the drain could take its next step.
func (c drainClient) wantClosed() {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(time.Millisecond)) // fails if the connection has ended
	if b, err := c.replies.ReadByte(); !errors.Is(err, io.EOF) {
		c.t.Fatalf("got %q, %v; want the end of the connection", b, err)
	}
}

func acquireOf(key string) string { return "SET " + key + " me NX PX 60000" }
func releaseOf(key string) string { return releasing + " " + key + " me" }

// nestedLocks acquires n locks, and releases them in reverse order.
func nestedLocks(n int) []string {
	if n == 0 {
		return nil
	}
	key := fmt.Sprint("lock", n)
	return append(append([]string{acquireOf(key)}, nestedLocks(n-1)...), releaseOf(key))
}

func TestDrainClosesAfterTheLastRelease(t *testing.T) {
	script := func(text string) string { return evalLine(text, "job", "me", 60000) }
	enter, leave := script(redissonLock.acquire), script(redissonLock.release)
	jobs := map[string][]string{
		"string":             {acquireOf("a"), releaseOf("a")},
		"plain DEL":          {acquireOf("a"), "DEL a"},
		"DELEX":              {acquireOf("a"), "DELEX a IFEQ me"},
		"fenced":             {"REDLOCK LOCK a me 60000", releaseOf("a")},
		"extended":           {acquireOf("a"), extending + " a me 60000", releaseOf("a")},
		"other commands":     {acquireOf("a"), "INCR done", "EXISTS a", releaseOf("a")},
		"overlapping":        {acquireOf("a"), acquireOf("b"), releaseOf("a"), releaseOf("b")},
		"nested":             nestedLocks(2),
		"deeply nested":      nestedLocks(9),
		"hash":               {enter, script(redissonLock.extend), leave},
		"reentrant hash":     {enter, enter, leave, leave},
		"write lock":         {script(redissonWriter.acquire), script(redissonWriter.release)},
		"read lock":          {script(redissonReader.acquire), script(redissonReader.release)},
		"sorted set":         {script(symfonyWriter.acquire), script(symfonyWriter.release)},
		"string and counter": {script(countedString.acquire), script(countedString.release)},
	}
	for mode, consensusKeys := range map[string][]string{"default": nil, "consensus": {"*"}} {
		for name, job := range jobs {
			t.Run(mode+"/"+name, func(t *testing.T) {
				whileDraining(t, func(_ *testing.T, d drainLab) {
					c := d.dial()
					d.pass(2)
					c.run(job...)
					c.wantClosed()
				}, consensusKeys...)
			})
		}
	}
}

func TestDrainWaitsForAReleaseOnTheClusterPort(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		d.list()[0].Cluster = cluster.NewNode(slog.New(slog.DiscardHandler))
		d.pass(2)
		c.run(acquireOf("a"), releaseOf("a"))
		c.wantClosed()
	})
}

func TestDrainClosesAfterADeniedAcquire(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		holder, rival := d.dial(), d.dial()
		holder.run(acquireOf("a"))
		d.pass(2)
		rival.say("SET a rival NX PX 60000", "$-1")
		rival.wantClosed()
	})
}

func TestDrainWaitsForTheOutcomeOfAQueuedAcquire(t *testing.T) {
	whileDraining(t, func(t *testing.T, d drainLab) {
		holder, waiter := d.dial(), d.dial()
		holder.run("SET a first NX PX 60000")
		d.pass(2)
		waiter.send("REDLOCK LOCK a me 60000 WAIT 1000")
		time.Sleep(drainQuarter / 4)
		holder.run("DEL a")
		if fence := readInteger(t, waiter.replies); fence <= 0 {
			t.Fatalf("got %d, want a fencing token", fence)
		}
		waiter.say(releaseOf("a"), ":1")
		waiter.wantClosed()
	})
}

func TestDrainKeepsASilentHolderConnected(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(acquireOf("a"))
		d.pass(3)
		c.say(releaseOf("a"), ":1")
		c.wantClosed()
	})
}

// A leader never holds nothing, but it must not lose the release of a job's lock.
func TestDrainClosesALongTermHolderBetweenItsOtherLocks(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(acquireOf("leader"))
		d.pass(2)
		c.run(acquireOf("job"), releaseOf("job"))
		d.pass(3)
		c.run(acquireOf("job"), "INCR done", releaseOf("job"))
		c.wantClosed()
	})
}

// A holder's cycle may be at any step when the last quarter begins.
func TestDrainClosesALongTermHolderOutsideItsShortLocks(t *testing.T) {
	jobs := map[string]func(round int) []string{
		"with other commands": func(int) []string { return []string{acquireOf("job"), "INCR done", releaseOf("job")} },
		"after a renewal": func(int) []string {
			return []string{extending + " leader me 60000", acquireOf("job"), releaseOf("job")}
		},
		"nested":        func(int) []string { return nestedLocks(2) },
		"deeply nested": func(int) []string { return nestedLocks(6) },
		"nested in a new key": func(round int) []string {
			job := fmt.Sprint("job", round)
			return []string{acquireOf(job), acquireOf("inner"), releaseOf("inner"), releaseOf(job)}
		},
		"swapping a lock, like Quartz": func(round int) []string {
			last, next := fmt.Sprint("trigger", round-1), fmt.Sprint("trigger", round)
			return []string{acquireOf("guard"), "DEL " + last, acquireOf(next), releaseOf("guard")}
		},
	}
	for name, job := range jobs {
		for state, silence := range map[string]time.Duration{"busy": busyTime / 2, "idle": 2 * busyTime} {
			for step := range job(2) {
				t.Run(fmt.Sprint(name, "/", state, "/", step), func(t *testing.T) {
					whileDraining(t, func(_ *testing.T, d drainLab) {
						c := d.dial()
						c.run(acquireOf("leader"))
						d.pass(2)
						time.Sleep(drainQuarter - silence)
						c.run(job(1)...)
						c.run(job(2)[:step]...)
						d.pass(3)
						c.run(job(2)[step:]...)
						c.wantClosed()
					})
				})
			}
		}
	}
}

// A key that suppresses duplicates looks like an outer lock, but the client lets it expire.
func TestDrainDoesNotWaitForALockThatIsNeverReleased(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(acquireOf("seen1"), acquireOf("job"), releaseOf("job"))
		d.pass(3)
		c.run(acquireOf("seen2"), acquireOf("job"), releaseOf("job"))
		c.wantClosed()
	})
}

func TestDrainStopsWaitingForAnOuterLock(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(nestedLocks(1)...)
		time.Sleep(3*drainQuarter - time.Millisecond)
		c.run(acquireOf("leader"))
		d.pass(3)
		c.run(nestedLocks(1)...)
		time.Sleep(drainQuarter / 2)
		c.run(nestedLocks(1)...)
		c.wantClosed()
	})
}

// A pool's PING keeps an idle connection open, because a command may follow it.
func TestDrainWaitsForAReleaseOnACheckedConnection(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run("PING")
		d.pass(3)
		c.run("PING", acquireOf("a"), "INCR done", releaseOf("a"))
		c.wantClosed()
	})
}

func TestDemotionDoesNotWaitForAReleaseOnACheckedConnection(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run("PING")
		d.discoveryConfig().Demoted(true)
		d.pass(3)
		c.run(acquireOf("a"))
		c.wantClosed()
	})
}

// The client has reconnected since its acquire.
func TestDrainKeepsAnExtendingClientConnected(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		earlier, c := d.dial(), d.dial()
		earlier.run(acquireOf("a"))
		d.pass(2)
		c.say(extending+" a me 60000", ":1")
		d.pass(3)
		c.say(releaseOf("a"), ":1")
		c.wantClosed()
	})
}

// If one of them closed first, the pool would lose every command that it sends there.
func TestDrainClosesTheConnectionsOfARotatingPoolTogether(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		acquirer, releaser := d.dial(), d.dial()
		d.pass(2)
		for range 2 {
			acquirer.say(acquireOf("a"), "+OK")
			releaser.say(releaseOf("a"), ":1")
		}
		d.pass(3)
		acquirer.wantClosed()
		releaser.wantClosed()
	})
}

// Its next command may be on its way, and would cross a close that is not part of a reply.
func TestDrainClosesABusyConnectionOnlyWithAReply(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		acquirer, releaser := d.dial(), d.dial()
		d.pass(2)
		time.Sleep(drainQuarter - 10*time.Millisecond)
		acquirer.run(acquireOf("a"))
		releaser.run(releaseOf("a"))
		d.pass(3)
		acquirer.wantOpen()
		acquirer.say(acquireOf("a"), "+OK")
		acquirer.wantClosed()
	})
}

func TestDrainSparesConnectionsThatOpenInItsSecondHalf(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		d.pass(2)
		c := d.dial()
		c.run(nestedLocks(1)...)
		d.pass(3)
		c.run(nestedLocks(1)...)
		c.wantOpen()
	})
}

// A Sentinel client must reach the new leader to extend its lock, also if this proxy is draining.
func TestDemotionClosesAHoldersConnection(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(acquireOf("a"))
		d.discoveryConfig().Demoted(false)
		d.pass(2)
		c.run("EXISTS a")
		c.wantClosed()
	})
}

func TestOnlyIsolationClosesAnIdleHolder(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(acquireOf("a"))
		d.discoveryConfig().Demoted(false)
		c.wantOpen()
		d.discoveryConfig().Demoted(true)
		c.wantClosed()
	})
}

func TestDemotionDoesNotWaitForAnOuterLock(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(acquireOf("leader"))
		d.pass(2)
		c.run(nestedLocks(2)...)
		d.pass(3)
		c.run(acquireOf("outer"))
		d.discoveryConfig().Demoted(false)
		c.run("EXISTS outer")
		c.wantClosed()
	})
}

func TestDrainAnswersKeepAtHalfTime(t *testing.T) {
	whileDraining(t, func(_ *testing.T, d drainLab) {
		c := d.dial()
		c.run(acquireOf("a"))
		c.send("REDLOCK KEEP a me 60000")
		c.answered("+AGAIN", time.Until(d.began.Add(2*drainQuarter)))
		c.wantClosed()
	})
}
