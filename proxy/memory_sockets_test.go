package proxy

import (
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"redlock-proxy/proxy/internal/status"
)

// fakeSockets stands for the socket buffers of a cgroup.
type fakeSockets struct {
	full   atomic.Bool
	checks atomic.Int32
}

func (s virtualServer) fakeSockets(full bool) *fakeSockets {
	sockets := new(fakeSockets)
	sockets.full.Store(full)
	s.memory.socketsFillLimit = func() bool {
		sockets.checks.Add(1)
		return sockets.full.Load()
	}
	return sockets
}

func TestFullSocketsDisconnectOnlyTheSenderOfALargeCommand(t *testing.T) {
	cfg, log := watched(Config{})
	serveVirtual(t, cfg, func(t *testing.T, s virtualServer) {
		s.fakeSockets(true)
		holder, sender := s.dial(), s.dial()
		holder.say("PING", "+PONG")
		sender.write(append([]byte("SET a 1 NX PX 60000\r\nDELEX b IFEQ 1\r\n"), sizedSet("large", largeSize)...))
		wantCut(t, s.Server, status.CutMemory, 1)

		earlier := s.q.take(2)
		done(earlier[0])
		deleteMine(earlier[1])
		sender.answered("+OK", 0)
		sender.answered(":1", 0)
		sender.wantEnd()
		s.wantStarted(0)

		holder.write(sizedSet("small", 100))
		s.finish(holder)
		wantCut(t, s.Server, status.CutMemory, 1)
		if synctest.Wait(); !strings.Contains(log.String(), "socket buffers fill the memory limit") {
			t.Errorf("the log lacks the cause:\n%s", log)
		}
		if strings.Contains(log.String(), "error=") {
			t.Errorf("the log has a field for an error that did not occur:\n%s", log)
		}
	})
}

func TestFullSocketsAreRelievedWithoutWaitingForTheJournal(t *testing.T) {
	var resume chan struct{} // created inside the bubble, so that virtual time passes during the stall
	stall := func(_ []string, a slog.Attr) slog.Attr {
		if strings.HasPrefix(a.Value.String(), "socket buffers fill") {
			<-resume
		}
		return a
	}
	cfg := Config{Logger: slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: stall}))}
	serveVirtual(t, cfg, func(t *testing.T, s virtualServer) {
		resume = make(chan struct{})
		defer close(resume)
		s.fakeSockets(true)
		sender := s.dial()
		sender.write(sizedSet("large", largeSize))
		sender.wantEnd()

		holder := s.dial()
		holder.write(sizedSet("small", 100))
		s.finish(holder)
	})
}

func TestFullSocketsRefuseALargeFirstCommand(t *testing.T) {
	serveVirtual(t, Config{}, func(t *testing.T, s virtualServer) {
		sockets, sender := s.fakeSockets(true), s.dial()
		sender.write(sizedSet("large", largeSize))
		sender.wantEnd()
		wantCut(t, s.Server, status.CutMemory, 1)
		if synctest.Wait(); len(s.list()) > 0 || s.memory.held.Load() != 0 {
			t.Errorf("%d sessions are left, and %d bytes are counted", len(s.list()), s.memory.held.Load())
		}

		sockets.full.Store(false)
		next := s.dial()
		next.write(sizedSet("large", largeSize))
		s.finish(next)
	})
}

func TestSocketsThatFillDuringAWaitDisconnectTheWaiter(t *testing.T) {
	serveVirtual(t, Config{MaxMemory: smallBudget}, func(t *testing.T, s virtualServer) {
		const size = 100_000 // its buffer grows only once
		sockets, waiter, release := s.fakeSockets(false), s.dial(), s.occupy(smallBudget-2*sharedBuffer)
		waiter.write(sizedSet("large", size))
		sockets.full.Store(true)
		release()
		waiter.wantEnd()
		wantCut(t, s.Server, status.CutMemory, 1)
		if synctest.Wait(); s.memory.held.Load() != 0 {
			t.Errorf("%d bytes are still counted", s.memory.held.Load())
		}

		sockets.full.Store(false)
		next, release := s.dial(), s.occupy(smallBudget-2*sharedBuffer)
		next.write(sizedSet("large", size))
		s.wantStarted(0)
		release()
		s.finish(next)
	})
}

func TestShortCommandsDoNotCheckTheSockets(t *testing.T) {
	serveVirtual(t, Config{}, func(t *testing.T, s virtualServer) {
		sockets, client := s.fakeSockets(true), s.dial()
		for _, size := range []int{100, 40_000, shortCommand - 64} {
			client.write(sizedSet("short", size))
			s.finish(client)
		}
		if n := sockets.checks.Load(); n != 0 {
			t.Errorf("got %d checks, want none", n)
		}
	})
}
