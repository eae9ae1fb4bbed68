package keyspace

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

// Cases that random commands reach too rarely.
func TestEdgeCasesAreLikeRealRedis(t *testing.T) {
	conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
	server := oracle.Identify(t, conn)
	for name, lines := range map[string]string{
		"LREM from the tail":        "rpush g a b c b d; lrem g -1 b; lrange g 0 -1; lrem g -5 a; lrange g 0 -1",
		"rotation keeps the TTL":    "rpush g a; expire g 100000; rpoplpush g g; ttl g; lmove g g left left; ttl g",
		"NX is checked before INCR": "zadd g inf a; zadd g nx incr -inf a; zadd g incr -inf a",
		"SRANDMEMBER count":         "sadd g a; srandmember g x; srandmember g 99999999999",
		"the longest float":         "incrbyfloat g -1.5e308; incrbyfloat g 1.5e308; hincrbyfloat {g}h f 1e300; hincrbyfloat {g}h f -1e300",
		"repeated ZRANGE options":   "zadd g 1 a; zrange g 0 1 rev rev; zrange g 0 1 byscore byscore",
		"MSET without a last value": "mset g 1 other",
		"notation of scores":        "zadd g 1e-7 a 0.000012 b 0.0001234567 c 1767560030.123 d 1767560030.1234567 e 1e17 f 1e22 g; zrange g 0 -1 withscores; zscan g 0",
		"sets as sources":           "sadd {g}s a b; zadd g 5 b 6 c; expire g 100000; zunionstore g 2 g {g}s weights 1 3; zrange g 0 -1 withscores; ttl g",
		"an empty result deletes":   "set g x; zinterstore g 1 {g}none; exists g",
	} {
		conn.Do([]string{"FLUSHALL"})
		keys := New([]byte("g"), nil)
		for line := range strings.SplitSeq(lines, ";") {
			args := strings.Fields(line)
			reply := keys.Do(words(args), time.Now())
			if got, want := string(reply.Append(nil, 2)), conn.Do(args)[0]; !sameReply(args, got, server.Reconcile(got, want)) {
				t.Errorf("%s: %s: got %q, want %q", name, line, got, want)
			}
		}
	}
}

func TestStoresAndScansAreBounded(t *testing.T) {
	keys := New([]byte("g"), nil)
	for i := range 600 {
		keys.Do(words([]string{"zadd", "g", "1", strings.Repeat("a", 1000) + strconv.Itoa(i)}), time.Now())
	}
	for _, test := range []struct{ line, want string }{
		{"zunionstore {g}copy 1 g", "-OOM "},
		{"exists {g}copy", ":0"},
		{"zinterstore g 2 g g", ":600"}, // replacing a key needs no room
		{"zinterstore g 2 g g", ":600"},
		{"zunionstore g 1000" + strings.Repeat(" g", 1000), "-ERR redlock-proxy: the input keys"},
		{"sadd {g}set m", ":1"},
		{"srandmember {g}set -100000", "*100000\r\n"},
		{"srandmember {g}set -100001", "-ERR redlock-proxy: SRANDMEMBER repeats at most 100000 members"},
		{"zscan g 0 match *" + strings.Repeat("a", 500) + "b", "-ERR redlock-proxy: the MATCH pattern"},
	} {
		reply := keys.Do(words(strings.Fields(test.line)), time.Now())
		if got := string(reply.Append(nil, 2)); !strings.HasPrefix(got, test.want) {
			t.Errorf("%.40s: got %.80q, want %q", test.line, got, test.want)
		}
	}
}
