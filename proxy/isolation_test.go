package proxy

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/descriptor"
	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters"
)

func serveEmbeddedWith(t *testing.T, cfg Config) (*Server, string) {
	t.Helper()
	locks, err := masters.Open(masters.Config{Embedded: 3, OpTimeout: patience, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locks.Close)
	cfg.Locks, cfg.OpTimeout, cfg.Logger = locks, patience, slog.New(slog.DiscardHandler)
	return serveLocks(t, cfg)
}

// ask sends a command of any size and returns its reply.
func (c *testConn) ask(args ...string) string {
	c.t.Helper()
	if _, err := c.Write(direct.AppendCommand(nil, args...)); err != nil {
		c.t.Fatal(err)
	}
	reply, err := realredis.ReadReply(c.r)
	if err != nil {
		c.t.Fatalf("%.40q: %v", args, err)
	}
	return reply
}

// callsNaming returns a call for each key of each command in the table, with that key in its place.
func callsNaming(key string) (calls []string) {
	for _, d := range descriptor.All() {
		if d.Keys.First == 0 {
			continue
		}
		words := strings.Split(d.Name, "|")
		length, last := max(d.Arity, -d.Arity), d.Keys.Last
		if last < 0 {
			length += d.Keys.Step
			last += length
		}
		words = append(words, slices.Repeat([]string{"1"}, length-len(words))...)
		for i := d.Keys.First; i <= last; i += d.Keys.Step {
			call := slices.Clone(words)
			call[i] = key
			calls = append(calls, strings.Join(call, " "))
		}
	}
	for _, call := range []string{
		"ZUNIONSTORE a 2 b @", "ZINTERSTORE a 1 @", `EVAL "return 1" 2 a @`, `EVAL_RO "return 1" 1 @`,
		"REDLOCK LOCK @ t 1000", "REDLOCK FENCE @ t", "REDLOCK KEEP @ t",
	} {
		calls = append(calls, strings.ReplaceAll(call, "@", key))
	}
	return calls
}

func TestNoCommandReachesAReservedKey(t *testing.T) {
	const key = "redlock-proxy:{redlock}:record"
	_, addr := serveEmbeddedWith(t, Config{})
	c, calls := dial(t, addr), callsNaming(key)
	if !slices.Contains(calls, "blmove 1 "+key+" 1 1 1") || !slices.Contains(calls, "blpop 1 "+key+" 1") {
		t.Fatalf("the calls lack the blocking commands: %q", calls)
	}
	for _, call := range calls {
		c.exchange(call, "-"+errReservedKey.Text, "MULTI", "+OK", call, "-"+errReservedKey.Text, "EXEC", "-EXECABORT")
	}
	c.exchange(
		evalOf(`return redis.call('lpop',ARGV[1]..'record')`, "0 redlock-proxy:{redlock}:"), "-"+errReservedKey.Text,
		"SET value "+key+" NX EX 60", "+OK")
}

func TestReplyIsBoundedBeforeAnythingIsWritten(t *testing.T) {
	const valueSize, fitting, excessive = 100_000, 20, 60
	s, addr := serveEmbeddedWith(t, Config{MaxMemory: 4 << 20, MaxInFlight: 1000})
	c, value := dial(t, addr), strings.Repeat("x", valueSize)
	const tooLarge = "redlock-proxy: the reply exceeds --maxmemory-clients"
	c.ask("HSET", "hash", "f", value)
	c.ask("SADD", "set", value)
	c.ask("SET", "lock", value, "NX", "EX", "60")
	for name, args := range testenv.Sorted(map[string]func(n int) []string{
		"HMGET":       func(n int) []string { return append([]string{"HMGET", "hash"}, slices.Repeat([]string{"f"}, n)...) },
		"MGET":        func(n int) []string { return append([]string{"MGET"}, slices.Repeat([]string{"lock"}, n)...) },
		"SRANDMEMBER": func(n int) []string { return []string{"SRANDMEMBER", "set", fmt.Sprint(-n)} },
	}) {
		if got := c.ask(args(excessive)...); !strings.HasPrefix(got, "-ERR "+tooLarge) {
			t.Errorf("%s: got %.80q, want the reply to be refused", name, got)
		}
		if got := c.ask(args(fitting)...); strings.Count(got, value) != fitting {
			t.Errorf("%s: got %.80q, want %d values", name, got, fitting)
		}
	}
	for _, read := range []string{"HGET hash f", evalOf(`return redis.call('hget',KEYS[1],'f')`, "1 hash")} {
		c.exchange("MULTI", "+OK", "SPOP set", "+QUEUED")
		for range excessive {
			c.exchange(read, "+QUEUED")
		}
		c.exchange("EXEC", "-EXECABORT Transaction discarded because of: "+tooLarge, "SCARD set", ":1")
		c.exchange("MULTI", "+OK")
		for range fitting {
			c.exchange(read, "+QUEUED")
		}
		if got := c.ask("EXEC"); strings.Count(got, value) != fitting {
			t.Errorf("%s in a transaction: got %.80q, want %d values", read, got, fitting)
		}
	}
	eventually(t, "no reply is charged any more", func() bool { return s.engine.Building() == 0 })
}

// Another user can fill the group of "pay" through keys that contain the hash tag {pay}.
func TestFullGroupLeavesRoomForTheLockThatNamesIt(t *testing.T) {
	_, addr := serveEmbeddedWith(t, Config{})
	c := dial(t, addr)
	c.exchange("RPUSH billing:{pay} x", ":1")
	for size := 1 << 19; size > 0; {
		if c.ask("RPUSH", "billing:{pay}", strings.Repeat("x", size))[0] == '-' {
			size /= 2
		}
	}
	c.exchange(
		"HINCRBY pay holder 1", ":1", "PEXPIRE pay 600000", ":1", "HINCRBY pay reader 1", ":1",
		"SET redisson_unlock_latch:{pay}:1 1 PX 600000", "+OK",
		"HINCRBY billing:{pay}:more f 1", "-OOM")
	if got := c.ask("HSET", "pay", "large", strings.Repeat("x", 64<<10)); !strings.HasPrefix(got, "-OOM") {
		t.Errorf("got %q, want the reserve to be bounded", got)
	}
}

func TestSentinelPortBoundsChannelNames(t *testing.T) {
	c, name := dial(t, start(t, testSentinelPort(Config{}).server)), strings.Repeat("x", 30<<10)
	for i := range 34 {
		c.exchange(fmt.Sprint("SUBSCRIBE ", name, i), "*3")
	}
	c.exchange("SUBSCRIBE "+name, "-ERR redlock-proxy: all clients together may subscribe to at most 1000 channels and patterns with 1 MiB")
}
