package proxy

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
)

// serveBackend starts a proxy with the lock keys lock:* in front of a data backend.
func serveBackend(t *testing.T, address string, timeout time.Duration, change ...func(*Config)) (*Server, string) {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	locks := openMasters(t)
	backend := data.Open(data.Config{Addr: direct.Addr{Address: address}, LockKeys: []string{"lock:*"}, DataTimeout: timeout, Logger: quiet})
	t.Cleanup(backend.Close)
	eventually(t, "the backend is probed", func() bool { return backend.AwaitCommands() == nil })
	cfg := Config{Locks: locks, Data: backend, OpTimeout: opTimeout, Logger: quiet}
	for _, f := range change {
		f(&cfg)
	}
	s, err := NewServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s, start(t, s)
}

// movableAddress relays each new connection to the current target, as a DNS name does.
func movableAddress(t *testing.T, target *atomic.Pointer[realredis.Server]) string {
	return relayWith(t, func() string { return target.Load().Addr }, func(to io.Writer, from io.Reader) { _, _ = io.Copy(to, from) })
}

// relayWith relays each new connection to a target. It ends the connection when copyReplies returns.
func relayWith(t *testing.T, target func() string, copyReplies func(to io.Writer, from io.Reader)) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for in, err := ln.Accept(); err == nil; in, err = ln.Accept() {
			if out, err := net.Dial("tcp", target()); err != nil {
				_ = in.Close()
			} else {
				go func() { copyReplies(in, out); _ = in.Close() }()
				go func() { _, _ = io.Copy(out, in); _ = out.Close() }()
			}
		}
	}()
	return ln.Addr().String()
}

func awaitBackend(t *testing.T, s *Server, state string) {
	t.Helper()
	eventually(t, "the backend's state contains "+state, func() bool {
		line, up := s.data.State()
		return strings.Contains(line, state) && up == (state == "is up")
	})
}

func subscriberOf(t *testing.T, addr, channel string) *testConn {
	t.Helper()
	c := dial(t, addr)
	c.send("SUBSCRIBE " + channel)
	c.want("*3", "$9", "subscribe", fmt.Sprint("$", len(channel)), channel, ":1")
	return c
}

func TestDataFailoverBehindOneAddress(t *testing.T) {
	t.Parallel()
	old, promoted := realredis.Run(t), realredis.Run(t)
	var target atomic.Pointer[realredis.Server]
	target.Store(old)
	s, addr := serveBackend(t, movableAddress(t, &target), patience)
	shared, dedicated, watcher, subscriber := dial(t, addr), dial(t, addr), dial(t, addr), subscriberOf(t, addr, "news")
	dedicated.send("WATCH n", "UNWATCH", "EXISTS n")
	dedicated.want("+OK", "+OK", ":0")
	watcher.send("WATCH n")
	watcher.want("+OK")

	old.Must("REPLICAOF " + strings.Replace(promoted.Addr, ":", " ", 1))
	awaitBackend(t, s, "replica")
	shared.send("INCR n")
	shared.want("-READONLY You can't write against a read only replica.")

	target.Store(promoted)
	awaitBackend(t, s, "is up")
	shared.send("INCR n")
	shared.want(":1")
	dedicated.send("INCR n")
	dedicated.want(":2")
	watcher.send("GET n")
	watcher.wantEnd()
	subscriber.wantEnd()
}

func TestReadOnlyReplyRetiresItsConnection(t *testing.T) {
	t.Parallel()
	primary := realredis.Run(t)
	host, port, _ := net.SplitHostPort(primary.Addr)
	var target atomic.Pointer[realredis.Server]
	target.Store(primary)
	_, addr := serveBackend(t, movableAddress(t, &target), patience)
	target.Store(realredis.Run(t, "--replicaof", host, port)) // a stale DNS answer, which the monitor does not see
	c := dial(t, addr)
	c.send("INCR n")
	c.want("-READONLY You can't write against a read only replica.")
	target.Store(primary)
	c.send("INCR n")
	c.want(":1")
}

func TestHungBackendDisconnectsItsClients(t *testing.T) {
	t.Parallel()
	redis := realredis.Run(t)
	s, addr := serveBackend(t, redis.Addr, 3*time.Second)
	writer, blocked := dial(t, addr), dial(t, addr)
	subscriber, lockWaiter := subscriberOf(t, addr, "news"), subscriberOf(t, addr, "lock:a")
	writer.send("INCR n")
	writer.want(":1")
	blocked.send("BLPOP q 0")
	eventually(t, "BLPOP blocks", func() bool { return waitsAt(t, redis) == 1 })
	resume := testenv.Suspend(t, redis)
	awaitBackend(t, s, "down")
	writer.send("INCR n")
	if line, err := writer.r.ReadString('\n'); err != io.EOF && !strings.HasPrefix(line, "-LOADING") {
		t.Errorf("got %q, %v; want an error or a disconnect", line, err)
	}
	blocked.wantEnd()
	subscriber.wantEnd()
	lockWaiter.send("PING")
	lockWaiter.want("*2", "$4", "pong")
	resume()
	awaitBackend(t, s, "is up")
	if got := redis.Must("INCRBY n 0"); got != ":1" && got != ":2" {
		t.Errorf("two INCR commands left %s", got)
	}
}

func TestStalledBackendKeepsItsClients(t *testing.T) {
	t.Parallel()
	redis := realredis.Run(t)
	s, addr := serveBackend(t, redis.Addr, patience)
	watcher, subscriber := dial(t, addr), subscriberOf(t, addr, "news")
	watcher.send("WATCH n")
	watcher.want("+OK")
	resume := testenv.Suspend(t, redis)
	awaitBackend(t, s, "down")
	resume()
	awaitBackend(t, s, "is up")
	watcher.send("MULTI", "PUBLISH news x", "EXEC")
	watcher.want("+OK", "+QUEUED", "*1", ":1")
	subscriber.want("*3", "$7", "message")
}

func TestShardedBackendIsUnsupported(t *testing.T) {
	t.Parallel()
	a, b := realredis.Run(t, "--cluster-enabled", "yes"), realredis.Run(t, "--cluster-enabled", "yes")
	a.Must("CLUSTER ADDSLOTS 0")
	b.Must("CLUSTER ADDSLOTS 1")
	s, _ := serveBackend(t, a.Addr, patience)
	awaitBackend(t, s, "is up")
	a.Must("CLUSTER MEET " + strings.Replace(b.Addr, ":", " ", 1))
	awaitBackend(t, s, "2 shards is unsupported")
}
