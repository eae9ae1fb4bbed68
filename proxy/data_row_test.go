package proxy

import (
	"context"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/data"
)

// holding is a log that holds whoever writes of a key to it.
type holding struct {
	slog.Handler
	held, released chan string
}

func (h *holding) Enabled(context.Context, slog.Level) bool { return true }

func (h *holding) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "possible lock") {
		h.held <- ""
		<-h.released
	}
	return nil
}

// TestNobodyJoinsTheRequestOfAnother: what others have sent with theirs may be answered, and its
// request used again, before the next command is there.
func TestNobodyJoinsTheRequestOfAnother(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // all share one connection, and one pool
	log := &holding{slog.DiscardHandler, make(chan string), make(chan string)}
	_, addr := serveData(t, func(c *Config) {
		behind := data.Open(data.Config{Addr: direct.Addr{Address: c.Data.Address()}, LockKeys: []string{"lock:*"}, Logger: slog.New(log)})
		t.Cleanup(behind.Close)
		eventually(t, "the data Redis is known", func() bool { _, known := behind.Describe([][]byte{[]byte("GET")}); return known })
		c.Data = behind
	})
	defer close(log.released)
	flushes, first, second := dial(t, addr), dial(t, addr), dial(t, addr)
	flushes.send("GET x")
	flushes.want("$-1")
	first.send("PING")
	second.send("PING")
	first.want("+PONG")
	second.want("+PONG")
	first.Write(append(direct.AppendCommand(nil, "GET", "a"), direct.AppendCommand(nil, "SET", "a:1", "t", "NX", "PX", "10000")...))
	<-log.held
	flushes.send("GET x")
	flushes.want("$-1")
	first.want("$-1")
	second.Write(append(direct.AppendCommand(nil, "GET", "b"), direct.AppendCommand(nil, "SET", "b:1", "t", "NX", "PX", "10000")...))
	<-log.held
	log.released <- ""
	first.want("+OK")
	log.released <- ""
	second.want("$-1", "+OK")
}
