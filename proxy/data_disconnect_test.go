package proxy

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
)

// In these tests nothing but the disconnect can end a command, so they need no bound on time.

// disconnects returns the ways in which a client can leave.
func disconnects() map[string]func(*testConn) error {
	return map[string]func(*testConn) error{
		"FIN":        (*testConn).Close,
		"half-close": (*testConn).CloseWrite,
		"RST": func(c *testConn) error {
			if err := c.SetLinger(0); err != nil {
				return err
			}
			return c.Close()
		},
	}
}

func pipelineOf(lines []string) (pipeline []byte) {
	for _, line := range lines {
		pipeline = direct.AppendCommand(pipeline, strings.Fields(line)...)
	}
	return pipeline
}

// largeSet returns a command that exceeds one read of the proxy.
func largeSet() string { return "SET a " + strings.Repeat("x", 100<<10) }

// leaveWhileBlocked sends commands, of which one blocks, and disconnects in each way.
func leaveWhileBlocked(t *testing.T, redis *realredis.Server, addr string, lines ...string) {
	t.Helper()
	for how, disconnect := range disconnects() {
		c := dial(t, addr)
		if _, err := c.Write(pipelineOf(lines)); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the client is blocked", func() bool { return waitsAt(t, redis) == 1 })
		if err := disconnect(c); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the backend learns of the "+how, func() bool { return waitsAt(t, redis) == 0 })
	}
}

func TestADisconnectEndsEveryBlockingCommand(t *testing.T) {
	redis, addr := serveData(t)
	redis.Must("XGROUP CREATE stream group $ MKSTREAM")
	commands := map[string]string{
		"blpop": "q 0", "brpop": "q 0", "blmpop": "0 1 q LEFT", "blmove": "q taken LEFT LEFT 0", "brpoplpush": "q taken 0",
		"bzpopmin": "z 0", "bzpopmax": "z 0", "bzmpop": "0 1 z MIN", "wait": "1 0",
		"xread": "BLOCK 0 STREAMS stream $", "xreadgroup": "GROUP group me BLOCK 0 STREAMS stream >",
	}
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		t.Run(name, func(t *testing.T) { leaveWhileBlocked(t, redis, addr, "SET a 1", name+" "+commands[name]) })
	}
}

func TestADisconnectOvertakesTheCommandsAfterABlockingOne(t *testing.T) {
	large := largeSet()
	for name, following := range map[string][]string{
		"a read":                  {"GET a"},
		"another pop":             {"BRPOP q 0"},
		"a lock command":          {"DEL lock:a"},
		"a large value":           {large},
		"a lock and large values": {"DEL lock:a", large, large},
		"a long pipeline":         slices.Repeat([]string{"GET a"}, 5000),
		"a transaction":           {"WATCH a", "MULTI", "SELECT 1", "INCR n", "EXEC"},
		"another database":        {"SELECT 1", "GET a"},
		"another protocol":        {"HELLO 3", "GET a"},
		"scripts":                 {"SCRIPT LOAD return(1)", "EVALSHA " + digestOf("return(1)") + " 1 a", "EVALSHA " + digestOf("unknown") + " 1 a"},
		"a script's first use":    {"EVALSHA " + digestOf("return(2)") + " 1 a"},
		"WAIT":                    {"SET a 1", "WAIT 0 0"},
		"listings":                {"KEYS *"},
		"messages":                {"PUBLISH news x", "SUBSCRIBE news", "UNSUBSCRIBE"},
		"tracking":                {"CLIENT TRACKING ON", "GET a"},
		"server commands":         {"INFO", "SLOWLOG GET", "CONFIG GET port"},
		"RESET":                   {"RESET"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redis, addr := serveData(t)
			dial(t, addr).exchange("EVAL return(2) 1 lock:a", ":2")
			leaveWhileBlocked(t, redis, addr, slices.Concat([]string{"BRPOP q 0"}, following)...)
		})
	}
}

// Redis runs a whole pipeline before it notices that the client has closed its side, unless a command really blocks.
func TestAHalfCloseLosesNoWriteAfterACommandThatDidNotBlock(t *testing.T) {
	const repeats = 300 // more than a connection has in flight
	redis, addr := serveData(t)
	for name, lines := range map[string][]string{
		"a pop":                   {"RPUSH q job", "BLPOP q 0", "INCR n"},
		"a pop and a lock":        {"RPUSH q job", "BLPOP q 0", "DEL lock:a", "INCR n"},
		"a pop and a transaction": {"RPUSH q job", "BLPOP q 0", "MULTI", "INCR n", "EXEC"},
		"a pop and WATCH":         {"RPUSH q job", "BLPOP q 0", "WATCH a", "MULTI", "INCR n", "EXEC"},
		"XREAD":                   {"XREAD STREAMS stream 0", "INCR n"},
		"WATCH":                   {"WATCH a", "MULTI", "INCR n", "EXEC"},
		"CONFIG GET":              {"CONFIG GET port", "INCR n"},
	} {
		t.Run(name, func(t *testing.T) {
			redis.Must("DEL n")
			c := dial(t, addr)
			if _, err := c.Write(bytes.Repeat(pipelineOf(lines), repeats)); err != nil {
				t.Fatal(err)
			}
			if err := c.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			_, err := io.Copy(io.Discard, c)
			if got, want := redis.Must("INCRBY n 0"), fmt.Sprint(":", repeats); got != want || err != nil {
				t.Errorf("got %s writes, %v; want %s", got, err, want)
			}
		})
	}
}

func TestADisconnectAfterMuchInputEndsAPopOnALockKey(t *testing.T) {
	_, addr := serveData(t)
	c := dial(t, addr)
	if _, err := c.Write(pipelineOf([]string{"BLPOP lock:q 0", "PING", largeSet(), largeSet()})); err != nil {
		t.Fatal(err)
	}
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	c.want("*-1", "+PONG", "+OK", "+OK")
}
