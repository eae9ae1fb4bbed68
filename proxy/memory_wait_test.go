package proxy

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/admission"
	request "redlock-proxy/internal/dial"
)

const (
	smallBudget = 4 << 20
	largeSize   = 300_000
	// sharedBuffer is about what a connection holds while its command waits for memory.
	sharedBuffer = 34 << 10
)

// occupy counts bytes as other connections would, until release is called. No eviction can free them.
func (s virtualServer) occupy(bytes int) (release func()) {
	add := func(delta int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.memory.unowned += int64(delta)
		s.holds(delta)
	}
	add(bytes)
	return func() {
		add(-bytes)
		synctest.Wait()
	}
}

// write sends input without waiting for the proxy to read it.
func (k *keeper) write(input []byte) {
	go func() { _, _ = k.Write(input) }() // it fails if the test ends the connection
	synctest.Wait()
}

func sizedSet(key string, size int) []byte {
	return request.AppendCommand(nil, "SET", key, strings.Repeat("x", size), "PX", "60000")
}

// finish answers the only command that has started.
func (s virtualServer) finish(client *keeper) {
	s.t.Helper()
	s.wantStarted(1)
	done(s.q.take(1)[0])
	client.answered("+OK", 0)
	synctest.Wait()
}

// forEachWait runs a test in which a large command waits in the queue, and one in which it waits for an eviction.
func forEachWait(t *testing.T, cfg Config, f func(t *testing.T, s virtualServer, waiter *keeper, release func())) {
	cfg.MaxMemory = smallBudget
	for name, waited := range map[string]time.Duration{"queue": 0, "eviction": 2 * stallTime} {
		t.Run(name, func(t *testing.T) {
			serveVirtual(t, cfg, func(t *testing.T, s virtualServer) {
				waiter, release := s.dial(), s.occupy(smallBudget-2*sharedBuffer)
				waiter.write(sizedSet("large", largeSize))
				if waited > 0 { // an evicted connection is slow to end
					defer s.occupy(smallBudget / 2)()
					time.Sleep(waited)
				}
				s.wantStarted(0)
				f(t, s, waiter, release)
			})
		})
	}
}

func TestLargeCommandWaitsForMemoryAndSmallOnesDoNot(t *testing.T) {
	forEachWait(t, Config{}, func(_ *testing.T, s virtualServer, waiter *keeper, release func()) {
		holder := s.dial()
		holder.write(sizedSet("small", 30_000))
		s.finish(holder)
		release()
		s.finish(waiter)
	})
}

func TestKilledWaiterEndsAtOnce(t *testing.T) {
	forEachWait(t, Config{}, func(t *testing.T, s virtualServer, waiter *keeper, release func()) {
		s.list()[0].pipeline.Kill()
		waiter.wantEnd()
		if synctest.Wait(); len(s.list()) != 0 {
			t.Fatal("the session of the killed waiter is left")
		}
		release()
		next := s.dial()
		next.write(sizedSet("next", largeSize))
		s.finish(next)
	})
}

func TestWaiterDoesNotDelayShutdown(t *testing.T) {
	forEachWait(t, Config{}, func(t *testing.T, s virtualServer, _ *keeper, _ func()) {
		began := time.Now()
		if err := s.Shutdown(context.Background()); err != nil || time.Since(began) > quietTime {
			t.Errorf("Shutdown returned %v after %v", err, time.Since(began))
		}
	})
}

func TestWaitForMemoryCountsTowardNoTimeout(t *testing.T) {
	const timeout = stallTime / 4
	cfg := Config{IdleTimeout: timeout}
	cfg.CommandTimeout = timeout
	forEachWait(t, cfg, func(_ *testing.T, s virtualServer, waiter *keeper, release func()) {
		time.Sleep(2 * timeout)
		release()
		s.finish(waiter)
	})
}

func TestSenderThatStallsAfterAWaitStillTimesOut(t *testing.T) {
	cfg := Config{MaxMemory: smallBudget}
	cfg.CommandTimeout = stallTime / 4
	serveVirtual(t, cfg, func(_ *testing.T, s virtualServer) {
		sender, release := s.dial(), s.occupy(smallBudget-2*sharedBuffer)
		sender.write(sizedSet("large", largeSize)[:largeSize/2])
		steady := s.dial()
		steady.write(sizedSet("steady", largeSize))
		time.Sleep(stallTime / 2)
		release()
		s.finish(steady)
		sender.wantEnd()
	})
}

func TestStalledSendersDelayOthersBriefly(t *testing.T) {
	serveVirtual(t, Config{MaxMemory: smallBudget}, func(_ *testing.T, s virtualServer) {
		for range 12 {
			s.dial().write(sizedSet("stalled", 1<<20)[:largeSize])
		}
		writer := s.dial()
		writer.write(sizedSet("large", 100_000))
		s.wantStarted(0)
		time.Sleep(stallTime)
		s.finish(writer)
	})
}

func TestQueueForMemoryIsFairAndBounded(t *testing.T) {
	serveVirtual(t, Config{MaxMemory: 1600}, func(t *testing.T, s virtualServer) {
		const pace, waiters = stallTime * 3 / 4, 20
		s.holds(1400)
		admitted, began := make(chan int, waiters), time.Now()
		for i := range waiters {
			go s.memory.awaitRoom(100, began, nil, func() {
				s.holds(100)
				admitted <- i
			})
			synctest.Wait()
		}
		for i := range int(longestWait / pace) {
			time.Sleep(pace)
			if s.holds(-100); <-admitted != i {
				t.Fatalf("waiter %d was overtaken", i)
			}
		}
		time.Sleep(time.Until(began.Add(longestWait)))
		if synctest.Wait(); len(s.memory.turn) > 0 {
			t.Error("a command still waits")
		}
	})
}

func TestBurstOfLargeCommandsIsServedWithinTheBudget(t *testing.T) {
	serveVirtual(t, Config{MaxMemory: smallBudget}, func(t *testing.T, s virtualServer) {
		const clients = 20
		replies := make(chan string, clients)
		for range clients {
			c := s.dial()
			c.write(sizedSet("large", largeSize))
			go func() {
				reply, _ := c.replies.ReadString('\n') // a failure shows in the reply
				replies <- reply
			}()
		}
		for range clients {
			if synctest.Wait(); s.memory.held.Load() > smallBudget || len(s.list()) < clients {
				t.Fatalf("%d clients are left, and hold %d bytes", len(s.list()), s.memory.held.Load())
			}
			done(s.q.take(1)[0])
			if got := <-replies; got != "+OK\r\n" {
				t.Fatalf("got %q, want OK", got)
			}
		}
	})
}

func TestLargeReplyIsNotCopiedAboveTheLimit(t *testing.T) {
	serveVirtual(t, Config{MaxMemory: smallBudget}, func(t *testing.T, s virtualServer) {
		reader := s.dial()
		reader.write(request.AppendCommand(nil, "GET", strings.Repeat("k", 40_000))) // the fake quorum returns the key
		release := s.occupy(2 * smallBudget)
		synctest.Wait()
		done(s.q.take(1)[0])
		time.AfterFunc(time.Second, func() { go release() })
		reader.answered("$40000", time.Second)
	})
}

func TestLargeScriptReplyIsNotBuiltAboveTheLimit(t *testing.T) {
	serveVirtual(t, Config{MaxMemory: smallBudget}, func(t *testing.T, s virtualServer) {
		const script = "redis.call('exists',KEYS[1]) return string.rep('x',tonumber(ARGV[1]))"
		large, small := s.dial(), s.dial()
		large.write(request.AppendCommand(nil, "EVAL", script, "1", "a", "300000"))
		small.write(request.AppendCommand(nil, "EVAL", script, "1", "b", "1000"))
		release := s.occupy(2 * smallBudget)
		before := s.memory.held.Load()
		for _, op := range s.q.take(2) {
			done(op)
		}
		small.answered("$1000", 0)
		if synctest.Wait(); s.memory.held.Load() > before {
			t.Errorf("the buffers grew by %d bytes above the limit", s.memory.held.Load()-before)
		}
		release()
		large.answered("$300000", 0)
	})
}

func TestPipelineOfSmallCommandsPausesWhileMemoryIsScarce(t *testing.T) {
	const commands = 20
	for name, test := range map[string]struct{ occupied, started int }{
		"plentiful": {0, commands},
		"scarce":    {smallBudget / 4 * 3, 2},
	} {
		t.Run(name, func(t *testing.T) {
			serveVirtual(t, Config{MaxMemory: smallBudget}, func(_ *testing.T, s virtualServer) {
				defer s.occupy(test.occupied)()
				var input []byte
				for i := range commands {
					input = append(input, sizedSet(fmt.Sprint("k", i), 20_000)...)
				}
				writer := s.dial()
				writer.write(input)
				s.wantStarted(test.started)
				for range commands {
					done(s.q.take(1)[0])
					writer.answered("+OK", 0)
				}
			})
		})
	}
}

func TestMediumLockWritesShareAnUploadBudget(t *testing.T) {
	serveVirtual(t, Config{}, func(_ *testing.T, s virtualServer) {
		const size = 200_000
		var writers []*keeper
		write := func(command []byte) {
			c := s.dial()
			c.write(command)
			writers = append(writers, c)
		}
		for range admission.BudgetSize/size + 5 {
			write(sizedSet("medium", size))
		}
		s.wantStarted(admission.BudgetSize / size)
		write(sizedSet("small", 30_000))
		s.wantStarted(admission.BudgetSize/size + 1)
		for range writers {
			done(s.q.take(1)[0])
		}
		for _, c := range writers {
			c.answered("+OK", 0)
		}
	})
}

func readHeap() (live, allocated int) {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc), int(stats.TotalAlloc)
}

func TestLargeFirstCommandIsNotCopied(t *testing.T) {
	serveVirtual(t, Config{}, func(t *testing.T, s virtualServer) {
		const size = 5 << 20
		client, command := s.dial(), sizedSet("large", size)
		_, before := readHeap()
		client.write(command)
		s.finish(client)
		if _, after := readHeap(); after-before > 2*size {
			t.Errorf("allocated %d bytes for a command of %d", after-before, size)
		}
		client.say("ECHO next", "$4")
	})
}

func TestHeapShrinksOnceLargeCommandsAreAnswered(t *testing.T) {
	const clients, size = 12, 1 << 20
	_, addr := serveEmbeddedWith(t, Config{})
	value := strings.Repeat("x", size)
	if got := dial(t, addr).ask("SET", "large", value, "PX", "600000"); got != "+OK\r\n" {
		t.Fatalf("got %.100s", got)
	}
	before, _ := readHeap()
	for range clients {
		if got := dial(t, addr).ask("SET", "large", value, "PX", "600000"); got != "+OK\r\n" {
			t.Fatalf("got %.100s", got)
		}
		reader := dial(t, addr)
		reader.send("GET large")
		reader.wantBulk(value)
	}
	eventually(t, "idle connections keep no values", func() bool {
		live, _ := readHeap()
		return live-before < clients*size/2
	})
}

func TestWritersOfTheSameDataAreNotHolders(t *testing.T) {
	q, s, addr := serveGated(t, Config{})
	value := strings.Repeat("x", 20_000)
	first := dial(t, addr)
	q.gate.Unreserve(1)
	first.send("SET data " + value + " PX 600000")
	done(q.take(1)[0])
	first.want("+OK")
	eventually(t, "the gate is full again", func() bool { return q.gate.TryReserve(1) })
	for i, command := range []string{"SET data " + value + " PX 600000", "PEXPIRE held 9000"} {
		dial(t, addr).send(command)
		awaitAtGate(t, i+1)
	}
	q.gate.Unreserve(1)
	if key := string(q.take(2)[0].Swap.Key); key != "held" {
		t.Errorf("the command on %q has passed the gate first, want the holder's", key)
	}
	for _, sess := range s.list() {
		sess.pipeline.Kill()
	}
}
