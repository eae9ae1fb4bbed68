package proxy

import (
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters"
)

// overwritten returns the names of n keys, and a pipeline that stores a value in the register at each.
// The keys need no cleanup, and their TTL causes no scan. Only the scrub reads them, once a minute.
func overwritten(n int, value string) (keys []string, script [][]string) {
	const create = "redis.call('INCR', KEYS[1]) return redis.call('EXPIRE', KEYS[1], 500)"
	for i := range n {
		key := fmt.Sprint("k", i)
		keys = append(keys, key)
		script = append(script, []string{"EVAL", create, "1", key, ":1"}, []string{"SET", key, value, "KEEPTTL", "+OK"})
	}
	return keys, script
}

// received returns how many bytes the master has received.
func (r largeRig) received() int {
	info := r.master.Do([]string{"INFO", "stats"})[0]
	n, _ := strconv.Atoi(regexp.MustCompile(`total_net_input_bytes:(\d+)`).FindStringSubmatch(info)[1])
	return n
}

func TestDeleteOfManyHugeValuesRewritesNone(t *testing.T) {
	t.Parallel()
	r, value := newLargeRig(t), strings.Repeat("x", 3<<20)
	keys, script := overwritten(12, value)
	r.expect(r.first, append(script, []string{"SET", "lock", "token", "NX", "EX", "500", "+OK"})...)
	keys = append(keys, "lock", "none", "k0")
	before := r.received()
	r.expect(r.other,
		slices.Concat([]string{"EXISTS"}, keys, []string{":14"}),
		slices.Concat([]string{"DEL"}, keys, []string{":13"}),
		slices.Concat([]string{"EXISTS"}, keys, []string{":0"}))
	if got := r.received() - before; got >= len(value) {
		t.Errorf("the master has received %d bytes, want less than one value", got)
	}
}

func TestCommandsOnTooManyHugeValuesFetchNone(t *testing.T) {
	t.Parallel()
	server := realredis.Run(t)
	r, value := largeRig{t: t, master: realredis.Dial(t, server.Addr, 2)}, strings.Repeat("x", 3<<20)
	r.first = realredis.Dial(t, start(t, newWithMaxMemory(t, server, 128<<20)), 2)
	keys, script := overwritten(23, value)
	r.expect(r.first, script...)
	const refused = "-ERR redlock-proxy: the command's values exceed a third of --maxmemory-clients; nothing was changed"
	const deleteAll = "for i = 0, ARGV[1] - 1 do redis.call('DEL', 'k' .. i) end return 1"
	before := r.sent()
	const repeats = 60 // more than the 46 values that a deep pass of the scrub may read meanwhile
	for range repeats {
		r.expect(r.first,
			slices.Concat([]string{"MGET"}, keys, []string{refused}),
			slices.Concat([]string{"EVAL", deleteAll, "23"}, keys, []string{"23", refused}))
	}
	if got := r.sent() - before; got >= repeats*len(value) {
		t.Errorf("the master has sent %d bytes, want less than one value per MGET", got)
	}
	r.expect(r.first,
		[]string{"EVAL", deleteAll, "1", "k0", "23", refused},
		slices.Concat([]string{"MGET"}, keys, slices.Repeat([]string{"none"}, 1000), []string{refused}),
		[]string{"MGET", "k0", "k11", "*2\r\n" + bulkOf(value) + "\r\n" + bulkOf(value)},
		[]string{"EVAL", deleteAll, "1", "k0", "2", ":1"},
		slices.Concat([]string{"EXISTS"}, keys, []string{":21"}))
}

func TestPipelinedCommandsOnHugeValuesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	r, one, two := newLargeRig(t), strings.Repeat("1", 1<<20+1), strings.Repeat("2", 2<<20)
	for _, k := range [][]string{{"a", "b", "n"}, {"{g}a", "{g}b", "{g}n"}} {
		a, b, n := k[0], k[1], k[2]
		r.expect(r.first, []string{"INCR", a, ":1"}, []string{"SET", a, one, "KEEPTTL", "+OK"}, []string{"SET", b, two, "NX", "EX", "600", "+OK"})
		r.expect(r.other,
			[]string{"INCR", n, ":1"},
			[]string{"GET", a, bulkOf(one)},
			[]string{"EXPIRE", a, "600", ":1"},
			[]string{"INCR", n, ":2"},
			[]string{"SET", a, two, "GET", "EX", "600", bulkOf(one)},
			[]string{"STRLEN", a, ":2097152"},
			[]string{"EVAL", "return redis.call('INCR', KEYS[1]) + #redis.call('GET', KEYS[2])", "2", n, b, ":2097155"},
			[]string{"MGET", a, n, b, "*3\r\n" + bulkOf(two) + "\r\n$1\r\n3\r\n" + bulkOf(two)},
			[]string{"GETDEL", a, bulkOf(two)},
			[]string{"GET", a, "$-1"},
			[]string{"SET", a, one, "EX", "600", "+OK"},
			[]string{"INCR", n, ":4"})
		r.expect(r.first, []string{"GET", a, bulkOf(one)}, []string{"DEL", a, b, n, ":3"})
	}
}

func newOnOneMaster(t *testing.T, change ...func(*Config)) *Server {
	locks, err := masters.Open(masters.Config{Embedded: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locks.Close)
	s, _ := newTestServer(t, append(change, func(cfg *Config) { cfg.Locks = locks })...)
	return s
}

func (k *keeper) overwrite(key, value string) {
	k.say("INCR "+key, ":1")
	sendArgs(k, "SET", key, value, "KEEPTTL")
	k.answered("+OK", 0)
}

func TestScriptThatFindsAnotherHugeValueDoesNotWaitForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKeeper(t, newOnOneMaster(t))
		c.overwrite("a", strings.Repeat("x", 3<<20))
		c.overwrite("b3145728", strings.Repeat("x", 2<<20))
		c.overwrite("c2097152", strings.Repeat("x", 3<<20))
		c.send(`EVAL "return redis.call('STRLEN', 'c' .. #redis.call('GET', 'b' .. #redis.call('GET', KEYS[1])))" 1 a`)
		c.answered(":3145728", 0)
	})
}

// The first value may be in memory twice: as a reply and as output. One later command may have
// fetched its value before the first did.
func TestUnreadHugeRepliesDoNotPileUp(t *testing.T) {
	const queuedCommands = 64 << 10 // bytes, including the estimates of their replies
	synctest.Test(t, func(t *testing.T) {
		s := newOnOneMaster(t)
		value, slow, other := strings.Repeat("x", 2<<20), newKeeper(t, s), newKeeper(t, s)
		keys, _ := overwritten(8, value)
		var gets []byte
		for _, key := range keys {
			other.overwrite(key, value)
			gets = append(gets, encodeArgs("GET", key)...)
		}
		go func() { _, _ = slow.Write(gets) }() // a failure shows in the memory
		time.Sleep(time.Second)
		if got := int(s.memory.held.Load()); got < len(value) || got > 3*len(value)+queuedCommands {
			t.Errorf("the replies take %d bytes, want one to three values", got)
		}
		other.say("STRLEN k7", ":2097152")
		for _, key := range keys {
			if got, err := realredis.ReadReply(slow.replies); got != bulkOf(value)+"\r\n" {
				t.Fatalf("GET %s: got %.100q, %v; want the value", key, got, err)
			}
		}
	})
}

// The client does not read the reply to its first command. One value may be fetched meanwhile,
// and may be in memory twice: as a reply and as output.
func TestHugeRepliesDoNotPileUpBehindAWaiter(t *testing.T) {
	for engine, store := range map[string]func(k *keeper, key, value string){
		"register": (*keeper).overwrite,
		"Redlock": func(k *keeper, key, value string) {
			sendArgs(k, "SET", key, value, "NX", "EX", "600")
			k.answered("+OK", 0)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newOnOneMaster(t)
			value, waiter, holder := strings.Repeat("x", 3<<20), newKeeper(t, s), newKeeper(t, s)
			holder.say("SET lock holder NX EX 600", "+OK")
			keys, _ := overwritten(8, value)
			commands := encodeArgs("REDLOCK", "LOCK", "lock", "waiter", "60000", "WAIT", "20000")
			for _, key := range keys {
				store(holder, key, value)
				commands = append(commands, encodeArgs("GET", key)...)
			}
			go func() { _, _ = waiter.Write(commands) }() // a failure shows in the memory
			time.Sleep(time.Second)
			if got := int(s.memory.held.Load()); got >= 3*len(value) {
				t.Errorf("%s: the replies take %d bytes, want less than three values", engine, got)
			}
			if _, err := io.CopyN(io.Discard, waiter, int64(len(keys)*len(value))); err != nil {
				t.Errorf("%s: %v", engine, err)
			}
		})
	}
}
