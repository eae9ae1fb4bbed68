package keyspace

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

// What a real server chooses by chance, or what depends on the time between the two.
var notCompared = []string{"spop", "srandmember", "expiretime", "pexpiretime", "delex", "delifeq", "digest"}

// TestRandomCommandsAreLikeRealRedis runs the same commands on a real server and on
// keys that are encoded and decoded again after each. Most commands get a key of their
// type with several elements, and are followed by a read of it: a command can reply
// correctly and store the wrong value.
func TestRandomCommandsAreLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	names := []string{}
	for name := range commands {
		if !slices.Contains(notCompared, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	const runs, length = 130, 80
	failed, done := 0, map[string]int{}
	for _, proto := range []int{2, 3} {
		conn := realredis.Dial(t, addr, proto)
		server := oracle.Identify(t, conn)
		for seed := range uint64(runs) {
			r := &chooser{rand.New(rand.NewPCG(seed, uint64(proto)))}
			pipeline := [][]string{{"FLUSHALL"}}
			for range length {
				pipeline = append(pipeline, r.withContents(r.command(names))...)
			}
			pipeline = slices.DeleteFunc(pipeline, func(args []string) bool { return differsOn(server, args) })
			real := conn.Do(pipeline...)
			value := []byte(nil)
			for i, args := range pipeline[1:] {
				k, err := Decode([]byte("g"), value, 0, nil)
				if err != nil {
					t.Fatalf("after %q: %v", pipeline[:i+1], err)
				}
				reply := k.Do(words(args), time.Now())
				value = k.Encode(nil)
				ours := string(reply.Append(nil, proto))
				if sameReply(args, ours, server.Reconcile(ours, real[i+1])) {
					if real[i+1][0] != '-' {
						done[args[0]]++
					}
					continue
				}
				if failed++; failed < 30 {
					t.Errorf("seed %d, RESP%d %q\nreal %q\nours %q\nafter %q", seed, proto, args, real[i+1], ours, pipeline[max(1, i-6):i+1])
				}
				break
			}
		}
	}
	for _, name := range names {
		if done[name] < 3 && failed == 0 {
			t.Errorf("%s succeeded only %d times", name, done[name])
		}
	}
}

// differsOn reports whether a server is known to treat a command unlike the proxy.
func differsOn(server oracle.Server, args []string) bool {
	name := args[0]
	switch {
	case (name == "zrank" || name == "zrevrank") && len(args) == 4:
		return server.Before(7, 2) // it lacks WITHSCORE
	case name[0] == 'z' && (slices.Contains(args, "0x10") || slices.Contains(args, " 1")):
		// Valkey 9 and Redis 8.0 to 8.6 reject these forms of a score in some commands.
		return server.Valkey || !server.Before(8, 0) && server.Before(8, 8)
	case name == "lrem" && args[2] == "-9223372036854775808":
		return server.Before(7, 4) // it accepts this count
	case name == "lset" && args[2] == "9223372036854775807":
		return !server.Before(7, 2) // the index overflows in a listpack, and selects an element
	}
	return false
}

// sameReply allows remaining times to be those of a moment later. Redis 7.0 keeps no order in sets.
func sameReply(args []string, ours, real string) bool {
	if ours == real {
		return true
	}
	a, b := strings.Split(ours, "\r\n"), strings.Split(real, "\r\n")
	if args[0] == "smembers" || args[0] == "sscan" {
		slices.Sort(a)
		slices.Sort(b)
		return slices.Equal(a, b)
	}
	if !strings.HasSuffix(args[0], "ttl") {
		return false
	}
	slack := testenv.HangTimeout.Seconds()
	if args[0] == "pttl" {
		slack *= 1000
	}
	x, errX := strconv.ParseFloat(strings.TrimPrefix(a[0], ":"), 64)
	y, errY := strconv.ParseFloat(strings.TrimPrefix(b[0], ":"), 64)
	return errX == nil && errY == nil && x > 0 && y > 0 && math.Abs(x-y) < slack
}

// chooser makes up commands.
type chooser struct{ *rand.Rand }

func (r *chooser) pick(from ...string) string { return from[r.IntN(len(from))] }

func (r *chooser) key() string { return r.pick("{g}a", "{g}b", "g", "x{g}") }

func (r *chooser) command(names []string) []string {
	name := names[r.IntN(len(names))]
	c := commands[name]
	n := c.Arity
	if n < 0 {
		n = -n + r.pick2(0, 0, 0, 1, 1, 2, 3, 4)
	}
	args := []string{name}
	for len(args) < n {
		args = append(args, r.word(name, len(args)))
	}
	if len(args) > 1 {
		for i := 1; i <= c.Keys.LastIn(c.withoutLastValue(words(args))); i += c.Keys.Step {
			args[i] = r.key()
		}
	}
	for i := range c.Keys.CountedIn(words(args)) {
		args[3+i] = r.key()
	}
	return args
}

// withContents surrounds a command with others that fill its key and read it back.
func (r *chooser) withContents(args []string) [][]string {
	info, _ := catalog.Lookup(args[0])
	key, member := args[1], func() string { return r.pick("a", "b", "c", "1", "2", "") }
	fill, read := []string{"set", key, member()}, []string{"get", key}
	switch info.Group {
	case "list":
		fill, read = []string{"rpush", key, member(), member(), member(), member()}, []string{"lrange", key, "0", "-1"}
	case "hash":
		fill, read = []string{"hset", key, member(), member(), member(), member()}, []string{"hgetall", key}
	case "set":
		fill, read = []string{"sadd", key, member(), member(), member()}, []string{"smembers", key}
	case "sorted-set":
		fill, read = []string{"zadd", key, "1", member(), "2", member(), "inf", member()}, []string{"zrange", key, "0", "-1", "withscores"}
	}
	if info.Group == "generic" || r.IntN(4) == 0 {
		return [][]string{args, read}
	}
	return [][]string{{"del", key}, fill, args, read}
}

func (r *chooser) pick2(from ...int) int { return from[r.IntN(len(from))] }

// word is an argument that is often one that the command understands.
func (r *chooser) word(name string, at int) string {
	numbers := []string{"0", "1", "2", "-1", "-2", "3", "10", "7"}
	members := []string{"a", "b", "c", "1", "2", ""}
	odd := []string{"3.5", "x", "-0", "01", "+1", "9223372036854775807", "-9223372036854775808", "1e3", "inf", "-inf", "nan", "(1", " 1", "0.1", "0x10"}
	options := []string{"nx", "XX", "gt", "LT", "ch", "incr", "withscores", "limit", "rev", "byscore", "get", "keepttl", "persist", "ex", "px",
		"left", "RIGHT", "before", "after", "rank", "count", "maxlen"}
	switch n := r.IntN(20); {
	case strings.HasSuffix(name, "scan") && at == 2:
		return r.pick("0", "0", "0", "x")
	case strings.HasSuffix(name, "scan"):
		return r.pick("match", "match", "count", "*", "[ab]", "0", "1000")
	case n > 9 && strings.HasSuffix(name, "store") && at > 3:
		return r.pick("weights", "aggregate", "min")
	case n > 4 && (name == "zrank" || name == "zrevrank") && at == 3:
		return "withscore"
	case n > 1 && name == "lmove":
		return r.pick("left", "RIGHT")
	case n > 1 && name == "linsert" && at == 2:
		return r.pick("before", "AFTER")
	case n == 0:
		return r.pick(odd...)
	case n < 4:
		return r.pick(options...)
	case name[0] == 'z' && at%2 == 0 || strings.Contains(name, "expire") || strings.HasSuffix(name, "setex") && at == 2:
		if strings.Contains(name, "expire") || strings.HasSuffix(name, "setex") {
			return r.pick("1000000", "200000", "5000000", "0", "-1")
		}
		return r.pick(append(numbers, "2.5", "-inf", "+inf", "(1")...)
	case n < 12:
		return r.pick(members...)
	}
	return r.pick(numbers...)
}

func words(args []string) (all [][]byte) {
	for _, a := range args {
		all = append(all, []byte(a))
	}
	return all
}
