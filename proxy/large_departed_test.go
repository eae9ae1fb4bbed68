package proxy

import (
	"io"
	"net"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/testenv/realredis"
)

// aFetchWaits reports whether any connection's fetch waits for its client. The test must not be parallel.
func aFetchWaits() bool {
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
	for stack := range strings.SplitSeq(stacks.String(), "\n\n") {
		if strings.Contains(stack, "(*Pipeline).nextFetch") && strings.Contains(stack, "(*Cond).Wait") {
			return true
		}
	}
	return false
}

// Each command needs a large value, and waits behind an unread reply until its client has left.
func TestWaitingWritesOfADepartedClientRun(t *testing.T) {
	const markDone = "redis.call('HSET', KEYS[1], 'state', ARGV[1]) return redis.call('EXPIRE', KEYS[1], 600)"
	for name, test := range map[string]struct {
		write, check []string
	}{
		"script that sets a TTL": {[]string{"EVAL", markDone, "1", "{t}k", "done"}, []string{"HGET", "{t}k", "state", bulkOf("done")}},
		"start of a counter":     {[]string{"SET", "{t}k", "5", "NX", "EX", "600"}, []string{"GET", "{t}k", bulkOf("5")}},
		"large value with NX":    {[]string{"SET", "{t}k", strings.Repeat("v", 40<<10), "NX", "EX", "600"}, []string{"EXISTS", "{t}k", ":1"}},
		"acquire":                {[]string{"SET", "{t}k", "token", "NX", "EX", "600"}, []string{"EXISTS", "{t}k", ":0"}},
	} {
		t.Run(name, func(t *testing.T) {
			master := realredis.Run(t)
			s := newWithMaxMemory(t, master, 512<<20)
			r := largeRig{t: t, first: realredis.Dial(t, start(t, newWithMaxMemory(t, master, 512<<20)), 2)}
			// The key stays frozen after its deletion, so its next command needs the group.
			r.expect(r.first, []string{"INCR", "{t}large", ":1"}, []string{"SET", "{t}large", strings.Repeat("x", 2<<20), "+OK"},
				[]string{"INCR", "{t}k", ":1"}, []string{"DEL", "{t}k", ":1"})
			c := dial(t, start(t, s))
			_ = c.SetReadBuffer(64 << 10)
			_, _ = c.Write(encodeArgs("ECHO", strings.Repeat("x", 15<<20)))
			if _, err := c.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			_, _ = c.Write(encodeArgs(test.write...))
			eventually(t, "the command waits", aFetchWaits)
			_ = c.CloseWrite()
			eventually(t, "the client has left", func() bool {
				return slices.ContainsFunc(s.list(), func(sess *session) bool { return sess.pipeline.State().Gone })
			})
			if _, err := io.Copy(io.Discard, c); err != nil {
				t.Fatal(err)
			}
			r.expect(r.first, test.check)
		})
	}
}

func TestDepartedClientsWriteRunsAfterALongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOnOneMaster(t, func(cfg *Config) { cfg.WriteTimeout = time.Hour })
		other := newKeeper(t, s)
		other.overwrite("large", strings.Repeat("x", 2<<20))
		departing, server := net.Pipe()
		serveSession(s, &halfClosingConn{Conn: server})
		const measure = "return redis.call('HSET', KEYS[1], 'size', #redis.call('GET', KEYS[2]))"
		// The unread reply to GET holds the script's fetch back.
		_, _ = departing.Write(slices.Concat(encodeArgs("GET", "large"), encodeArgs("EVAL", measure, "2", "sizes", "large")))
		time.Sleep(s.engine.Times.Outbid() + time.Second)
		other.say("EXISTS sizes", ":0")
		if _, err := io.Copy(io.Discard, departing); err != nil {
			t.Fatal(err)
		}
		other.say("EXISTS sizes", ":1")
	})
}
