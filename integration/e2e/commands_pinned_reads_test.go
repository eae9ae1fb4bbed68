package e2e

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// With a master down, a grant is never unanimous, so each first read through another proxy pins it.
func TestRepliesThatShowATokenPinItOnce(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	m := startMasters(t, 3)
	granter, reader, master := dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr), dial(t, m[0].Addr())
	m[2].Kill()
	for commands, pins := range map[string]int64{
		"GET K":                  1,
		"MGET other K":           1,
		"SET K x NX GET PX 9000": 1,
		"MULTI;GET K;EXEC":       1,
		"EVAL return(redis.call('get',KEYS[1])) 1 K":                  1,
		"EVAL return(redis.call('get',KEYS[1])==ARGV[1]) 1 K mine":    1,
		"EVAL return(redis.call('mget',KEYS[1],KEYS[2])) 2 another K": 1,
		"EXISTS K;PTTL K;TYPE K;SET K x NX PX 9000":                   0,
		"REDLOCK LOCKS;KEYS *;REDLOCK STATUS":                         0,
	} {
		key := "lock:" + strings.NewReplacer(" ", "_", ";", "_").Replace(commands)
		expect(t, granter, "+OK", acquire(key, "mine", lockTTL)...)
		before := number(t, on(t, master, "PEXPIRETIME", key))
		for _, c := range []*harness.Conn{granter, reader, reader} {
			for command := range strings.SplitSeq(commands, ";") {
				if reply := on(t, c, strings.Fields(strings.ReplaceAll(command+" ", " K ", " "+key+" "))...); strings.HasPrefix(reply, "-") {
					t.Errorf("%s: %s", command, reply)
				}
			}
		}
		if got := number(t, on(t, master, "PEXPIRETIME", key)) - before; got != pins {
			t.Errorf("%s moved the expiry by %d ms, want %d", commands, got, pins)
		}
	}
}

func TestPipelinedWritesDoNotOvertakeAPin(t *testing.T) {
	m := startMasters(t, 3)
	granter, reader := dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr)
	m[2].Kill()
	const release = "local v = redis.call('get', KEYS[1]) if v == ARGV[1] then return redis.call('del', KEYS[1]) end return v"
	reads := [][]string{{"GET", "K"}, {"MGET", "none", "K"}, {"SET", "K", "x", "NX", "GET", "PX", "9000"}, {"EVAL", release, "1", "K", "other"}}
	writes := [][]string{{"SET", "K", "next", "PX", "90000"}, {"DEL", "K"}, {"DELIFEQ", "K", "mine"}, {"PEXPIRE", "K", "5000"}}
	for i := range len(reads) * len(writes) {
		key, read, write := "lock"+strconv.Itoa(i), slices.Clone(reads[i/len(writes)]), slices.Clone(writes[i%len(writes)])
		read[slices.Index(read, "K")], write[1] = key, key
		expect(t, granter, "+OK", acquire(key, "mine", lockTTL)...)
		if _, err := reader.Write(slices.Concat(harness.Command(read...), harness.Command(write...))); err != nil {
			t.Fatal(err)
		}
		shown, _ := reader.Read()
		if written, err := reader.Read(); !strings.Contains(shown, `"mine"`) || written != "+OK" && written != ":1" {
			t.Errorf("%q, then %q: got %s and %s (%v), want the token and success", read, write, shown, written, err)
		}
	}
}

func TestPinsNeitherAbortAWatchNorNeedMemory(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	m := startMasters(t, 3)
	holder, reader := dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr)
	m[2].Kill()
	expect(t, holder, "+OK", acquire("lock", "mine", lockTTL)...)
	expect(t, holder, "+OK", "WATCH", "lock")
	for _, r := range m[:2] {
		expect(t, dial(t, r.Addr()), "+OK", "CONFIG", "SET", "maxmemory", "1")
	}
	expect(t, reader, `"mine"`, "GET", "lock")
	expect(t, holder, "+OK", "MULTI")
	expect(t, holder, "+QUEUED", "DEL", "lock")
	expect(t, holder, "[:1]", "EXEC")
}

// The contender gets m0 and m2, but does not hear m2, and gives way to a rival's copy on m1. Its
// client has given up by then, and has read its token through the other proxy.
func TestLockThatAClientHasReadIsNotRolledBack(t *testing.T) {
	tier.Set(t, tier.Timing) // must read before the contender gives way
	for name, program := range map[string]func(*testing.T) string{
		"this release":     func(*testing.T) string { return binary },
		"the last release": func(t *testing.T) string { return releasedBinary(t, harness.LastRelease) },
	} {
		t.Run("contender on "+name, func(t *testing.T) {
			m := startMasters(t, 3)
			other := startProxy(t, m)
			relays, addrs := relayed(t, m)
			contender := startProgram(t, program(t), addrs)
			waitPart(t, contender.Addr, "3 of 3 masters vote", "REDLOCK", "STATUS")
			expect(t, dial(t, m[1].Addr()), "+OK", "SET", "lock", "rival", "PX", "2500")
			relays[2].LoseReplies(true)

			client := dial(t, contender.Addr)
			client.Queue(acquire("lock", "mine", lockTTL)...)
			client.Queue("GET", "lock")
			if err := client.Flush(); err != nil {
				t.Fatal(err)
			}
			waitPart(t, m[2].Addr(), "mine", "GET", "lock")
			expect(t, dial(t, other.Addr), `"mine"`, "GET", "lock")
			_ = client.Close()

			rival := dial(t, other.Addr)
			for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				if reply := on(t, rival, acquire("lock", "second", lockTTL)...); reply == "+OK" {
					t.Fatal("a second client got the lock")
				}
			}
			expect(t, rival, `"mine"`, "GET", "lock")
		})
	}
}

func TestOneOfTwoRacingDeletesWins(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	clients := []*harness.Conn{dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr)}
	race := func(keys []string) {
		for i, key := range keys {
			expect(t, clients[i%2], "+OK", acquire(key, "code", lockTTL)...)
		}
		for _, r := range m {
			waitPart(t, r.Addr(), ":"+strconv.Itoa(len(keys)), append([]string{"EXISTS"}, keys...)...)
		}
		for _, key := range keys {
			var replies []string
			for _, c := range clients {
				c.Queue("DEL", key)
				_ = c.Flush() // Read reports the error
			}
			for _, c := range clients {
				reply, err := c.Read()
				if replies = append(replies, reply); err != nil {
					t.Fatal(err)
				}
			}
			if slices.Sort(replies); !slices.Equal(replies, []string{":0", ":1"}) {
				t.Errorf("%s: got %v, want one winner", key, replies)
			}
		}
	}
	race(numberedKeys("healthy:", 200))
	m[2].Kill()
	m = m[:2]
	race(numberedKeys("down:", 200))
}
