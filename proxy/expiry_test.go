package proxy

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// The tests in this file run in virtual time, in which a round takes none.

// expiring are commands that create the key k, and what they reply. k expires after a second.
var expiring = map[string][]string{
	"string":       {"SET k 1 NX PX 1000", "+OK"},
	"extended":     {"SET k 1 NX PX 10", "+OK", "PEXPIRE k 1000", ":1"},
	"shortened":    {"SET k 1 NX PX 90000", "+OK", "PEXPIRE k 1000", ":1"},
	"adopted":      {"SET k 0 NX PX 1000", "+OK", "INCR k", ":1"},
	"counter":      {"INCR k", ":1", "PEXPIRE k 1000", ":1"},
	"overwritten":  {"SET k 0 PX 10", "+OK", "SET k 1 PX 1000", "+OK"},
	"unique token": {"SET k 1 NX PX 1000", "+OK"},
}

// forEachExpiring runs a test for each kind of key, just after the key is created.
func forEachExpiring(t *testing.T, test func(t *testing.T, holder, other *keeper)) {
	for name, steps := range expiring {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := masters.Config{Embedded: 3, DriftPPM: 500, Logger: slog.New(slog.DiscardHandler)}
				if name == "unique token" {
					cfg.UniqueTokens = []string{"*"}
				}
				locks, err := masters.Open(cfg)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(locks.Close)
				s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks = locks })
				holder := newKeeper(t, s)
				holder.sayEach(steps...)
				test(t, holder, newKeeper(t, s))
			})
		})
	}
}

// sayEach takes commands and their replies in turn.
func (k *keeper) sayEach(steps ...string) {
	k.t.Helper()
	for i := 0; i < len(steps); i += 2 {
		k.say(steps[i], steps[i+1])
	}
}

// line sends a command and returns the first line of its reply.
func (k *keeper) line(command string) string {
	k.send(command)
	line, err := k.replies.ReadString('\n')
	if err != nil {
		k.t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

const (
	extendIfOne  = `EVAL "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], 5000) end return 0" 1 k 1`
	setIfAbsent  = `EVAL "if redis.call('exists', KEYS[1]) == 0 then redis.call('set', KEYS[2], 'r', 'px', 5000) return 1 end return 0" 2 k reader`
	pushIfAbsent = `EVAL "if redis.call('exists', KEYS[1]) == 0 then return redis.call('rpush', KEYS[2], 'r') end return 0" 2 k readers`
)

func TestKeyLastsForItsTTL(t *testing.T) {
	forEachExpiring(t, func(t *testing.T, holder, other *keeper) {
		time.Sleep(800 * time.Millisecond)
		var left int
		if _, err := fmt.Sscanf(other.line("PTTL k"), ":%d", &left); err != nil || left < 197 || left > 201 {
			t.Errorf("PTTL is %d (%v), want 200", left, err)
		}
		time.Sleep(199 * time.Millisecond)
		other.sayEach("EXISTS k", ":1", "DBSIZE", ":1", setIfAbsent, ":0")
		holder.say(extendIfOne, ":1")
		time.Sleep(100 * time.Millisecond)
		other.say("SET k 2 NX", "$-1")
	})
}

func TestExpiredKeyIsAbsentAtOnce(t *testing.T) {
	forEachExpiring(t, func(t *testing.T, holder, other *keeper) {
		time.Sleep(1001 * time.Millisecond)
		expired := time.Now()
		other.sayEach("GET k", "$-1", "EXISTS k", ":0", "PTTL k", ":-2", "TYPE k", "+none", "STRLEN k", ":0",
			"KEYS *", "*0", "DBSIZE", ":0", "RANDOMKEY", "$-1")
		holder.sayEach(extendIfOne, ":0", "PEXPIRE k 5000", ":0", "PERSIST k", ":0", "SET k 1 XX", "$-1", "SET k 2 XX", "$-1",
			"GETDEL k", "$-1", "EXISTS k", ":0", "DEL k", ":0", "DELEX k IFEQ 1", ":0")
		if waited := time.Since(expired); waited != 0 {
			t.Errorf("commands that write nothing waited for %v", waited)
		}
	})
}

func TestWriteWaitsForThePaddingOfAnExpiredKey(t *testing.T) {
	for name, steps := range map[string][]string{
		"acquire":                      {"SET k 2 NX PX 1000", "+OK"},
		"overwrite":                    {"SET k 2 GET", "$-1"},
		"increment":                    {"INCR k", ":1", "PTTL k", ":-1"},
		"other type":                   {"HSET k f v", ":1"},
		"several keys":                 {"MSETNX j 1 k 2", ":1"},
		"another string":               {setIfAbsent, ":1"},
		"another group":                {pushIfAbsent, ":1"},
		"WATCH of its absence":         {"WATCH k", "+OK", "MULTI", "+OK", "SET j 1", "+QUEUED", "EXEC", "*1"},
		"beside a missing TTL":         {"SETNX j 1", ":1", "MULTI", "+OK", "PTTL j", "+QUEUED", "SET k 2 NX PX 1000", "+QUEUED", "EXEC", "*2"},
		"WATCH of a key without a TTL": {"SETNX j 1", ":1", "WATCH j", "+OK", "MULTI", "+OK", "SET k 2 NX PX 1000", "+QUEUED", "EXEC", "*1"},
		"WATCH of a key with a TTL":    {"SET j 1 NX PX 9000", "+OK", "WATCH j", "+OK", "MULTI", "+OK", "SET k 2 NX PX 1000", "+QUEUED", "EXEC", "*1"},
	} {
		t.Run(name, func(t *testing.T) {
			forEachExpiring(t, func(t *testing.T, _, other *keeper) {
				granted := time.Now()
				time.Sleep(1001 * time.Millisecond)
				for i := 0; i < len(steps); i += 2 {
					if got := other.line(steps[i]); got != steps[i+1] {
						t.Errorf("%s: got %s, want %s", steps[i], got, steps[i+1])
					}
				}
				if after := time.Since(granted).Milliseconds() - 1000; after < 50 || after > redlock.Padding+4 {
					t.Errorf("the write came %d ms after the TTL, want the slack of 50 ms and at most the padding", after)
				}
			})
		})
	}
}

// A script cannot wait for the keys that its KEYS has left out, so it sees them.
func TestScriptListsAKeyInItsPadding(t *testing.T) {
	forEachExpiring(t, func(_ *testing.T, _, other *keeper) {
		time.Sleep(1001 * time.Millisecond)
		other.say(`EVAL "return #redis.call('keys', '*')" 0`, ":1")
	})
}

func TestExpiryAbortsAWatch(t *testing.T) {
	forEachExpiring(t, func(_ *testing.T, holder, _ *keeper) {
		holder.sayEach("WATCH k", "+OK", "MULTI", "+OK", "PEXPIRE k 5000", "+QUEUED")
		time.Sleep(1001 * time.Millisecond)
		holder.sayEach("EXEC", "*-1", "EXISTS k", ":0")
	})
}

func TestCounterBeginsANewWindowAfterItsTTL(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		for range 8 {
			c.say(`EVAL "local n = redis.call('incr', KEYS[1]) redis.call('expire', KEYS[1], 1) return n" 1 calls`, ":1")
			time.Sleep(1010 * time.Millisecond)
		}
	})
}

func TestLateReleaseFreesTheLockAtOnce(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		c.say("SET k a NX PX 100", "+OK")
		time.Sleep(101 * time.Millisecond)
		c.say("DELEX k IFEQ a", ":0")
		c.send("SET k b NX PX 100\r\nPING") // the acquire must not wait
		c.answered("+OK", 0)
		c.answered("+PONG", 0)
	})
}
