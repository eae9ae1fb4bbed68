package proxy

import (
	"bufio"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/redlock/masters"
)

// withUnified runs f in virtual time, with clients of two proxies on masters in record format 4.
func withUnified(t *testing.T, defaultTTL time.Duration, f func(t *testing.T, a, b unifiedClient)) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := masters.Open(masters.Config{Embedded: 3, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		client := func() unifiedClient {
			s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks, cfg.DefaultTTL = locks, defaultTTL })
			return unifiedClient{newKeeper(t, s)}
		}
		f(t, client(), client())
	})
}

type unifiedClient struct{ *keeper }

// do returns the whole reply to a command.
func (c unifiedClient) do(line string) string {
	c.t.Helper()
	defer synctest.Wait()
	return (&realClient{c.Conn, c.replies}).say(c.t, line)
}

// number returns the integer reply to a command.
func (c unifiedClient) number(line string) int64 {
	c.t.Helper()
	c.send(line)
	return readInteger(c.t, c.replies)
}

func readInteger(t *testing.T, r *bufio.Reader) int64 {
	t.Helper()
	line, _ := r.ReadString('\n')
	n, err := strconv.ParseInt(strings.Trim(line, ":\r\n"), 10, 64)
	if err != nil {
		t.Fatalf("got %q, want an integer", line)
	}
	return n
}

// withOverwritten is withUnified with a key that the register has adopted. It holds "a" for 3 seconds.
func withOverwritten(t *testing.T, defaultTTL time.Duration, f func(t *testing.T, key string, a, b unifiedClient)) {
	for _, key := range []string{"k", "{t}k"} {
		t.Run(key, func(t *testing.T) {
			withUnified(t, defaultTTL, func(t *testing.T, a, b unifiedClient) {
				a.say("SET "+key+" old NX PX 3000", "+OK")
				a.say("SET "+key+" a PX 3000", "+OK")
				f(t, key, a, b)
			})
		})
	}
}

func TestUnifiedKeyspaceRepliesAsRedis(t *testing.T) {
	const (
		lockAndCount  = `EVAL "if redis.call('set',KEYS[1],ARGV[1],'NX','EX',600) then return redis.call('incr',KEYS[2]) end return 0" 2 `
		compareAndSet = `EVAL "if redis.call('get',KEYS[1])==ARGV[1] then redis.call('set',KEYS[1],ARGV[2]) return 1 end return 0" 1 `
		lockAndPush   = `EVAL "if redis.call('set',KEYS[1],ARGV[1],'NX','EX',600) then redis.call('rpush',KEYS[2],ARGV[1]) redis.call('expire',KEYS[2],600) end" 2 `
		release       = `EVAL "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end return 0" 1 `
	)
	large := strings.Repeat("x", 2<<20)
	addr := startRedis(t)
	redis, server := dialReal(t, addr), identify(t, addr)
	for name, lines := range map[string][]string{
		"tagged lock":     {"SET {t}a x NX", lockAndCount + "{t}a {t}n y", "DEL {t}a", lockAndCount + "{t}a {t}n y", "SET {t}a x NX", "MGET {t}a {t}n"},
		"tagged counter":  {"SET {t}n 10 EX 600", "DECR {t}n", "GET {t}n", "PERSIST {t}n"},
		"counter":         {"SETNX n 10", "DECR n", "SETNX n 10", "GET n", "TTL n"},
		"overwrite":       {"SET k a", "SET k b", "GETSET k c", "SET k d NX", release + "k b", release + "k c", "SET k d NX"},
		"one-time token":  {"SET k a EX 600", "GETDEL k", "GETDEL k", "EXISTS k"},
		"compare-and-set": {"SET k 0 NX EX 600", compareAndSet + "k 0 exclusive", "TTL k", release + "k exclusive", "SET k 0 NX EX 600", "INCR k", "DECR k", release + "k 0", "EXISTS k"},
		"no common tag":   {lockAndCount + "a n x", lockAndCount + "a n y", "SET a y NX", release + "a x", lockAndCount + "a n y", "MGET a n"},
		"several keys":    {"SET a 1", "MSET a 2 b 3", "RENAME a c", "MSETNX a 4 b 5", "MGET a b c", "DEL a b c", "DBSIZE"},
		"tagged register": {"INCR {t}a", "SET {t}a x NX", "DEL {t}a", "SET {t}a x NX", "HLEN {t}a"},
		"two collections": {`EVAL "redis.call('hset',KEYS[1],'f','v') return redis.call('hlen',KEYS[2])" 2 a b`, "SET b x", `EVAL "return {redis.call('hlen',KEYS[1]),redis.pcall('hlen',KEYS[2])}" 2 a b`},
		"lock and list":   {lockAndPush + "a l x", lockAndPush + "b l y", lockAndPush + "a l z", "LRANGE l 0 -1", "MGET a b"},
		"KEYS in script":  {"SET lock:a x", "SET lock:a y", "SET lock:b x", resetAll, "EXISTS lock:a lock:b", "LPOP lock-signal:a"},
		"many signals":    {"MSETNX lock:1 x lock:2 x lock:3 x lock:4 x lock:5 x lock:6 x lock:7 x lock:8 x lock:9 x", resetAll, "KEYS lock:*", "LPOP lock-signal:9"},
		"2 MiB tag":       {"MSETNX {t}a a {t}b b", "SET {t}a " + large[:1<<20], "SET {t}b " + large[:1<<20], "INCR {t}n", "SET {t}a c", "STRLEN {t}b"},
		"2 MiB value":     {"SET k a", "SET k " + large, "STRLEN k", "GETSET k b", "GET k"},
	} {
		redis.say(t, "FLUSHALL")
		want := redis.pipeline(t, lines)
		t.Run(name, func(t *testing.T) {
			withUnified(t, 0, func(t *testing.T, a, b unifiedClient) {
				for i, line := range lines {
					if got := a.do(line); got != server.Reconcile(got, want[i]) {
						t.Fatalf("step %d, %.200s: got %.200q, want %.200q", i, line, got, want[i])
					}
					a, b = b, a
				}
			})
		})
	}
}

func TestKeyOfDeletedHashHasFencingTokens(t *testing.T) {
	withUnified(t, 0, func(t *testing.T, a, b unifiedClient) {
		a.say("HSET k field 1", ":1")
		b.say("REDLOCK KEEP k me 3000", "-"+errNotPlain)
		a.say("DEL k", ":1")
		if granted, read := a.number("REDLOCK LOCK k me 3000"), b.number("REDLOCK FENCE k me"); granted != read {
			t.Errorf("one grant has the tokens %d and %d", granted, read)
		}
	})
}

// A listing reads a large group through the register, so it must not run in that group's round.
func TestKeysInTransactionOnLargeGroup(t *testing.T) {
	withUnified(t, 0, func(t *testing.T, a, _ unifiedClient) {
		wantReplies(t, &realClient{a.Conn, a.replies}, "HSET h f "+strings.Repeat("x", 9000)+" → :1",
			"MULTI → +OK", "KEYS * → +QUEUED", "HSET h g 1 → +QUEUED", "EXEC → *2\r\n*1\r\n$1\r\nh\r\n:1",
			`EVAL "redis.call('hdel','h','g') return redis.call('keys','*')" 1 h → -ERR redlock-proxy: this script calls KEYS after`, "HLEN h → :2")
	})
}

func TestOverwrittenKeyHasFencingTokens(t *testing.T) {
	withOverwritten(t, 0, func(t *testing.T, key string, a, b unifiedClient) {
		first := a.number("REDLOCK FENCE " + key + " a")
		a.say("PEXPIRE "+key+" 9000", ":1")
		if again := b.number("REDLOCK FENCE " + key + " a"); again != first {
			t.Errorf("one grant has the tokens %d and %d", first, again)
		}
		b.say("REDLOCK LOCK "+key+" b 3000", "$-1")
		a.say("DELEX "+key+" IFEQ a", ":1")
		if next := b.number("REDLOCK LOCK " + key + " a 3000"); next <= first {
			t.Errorf("token %d follows %d", next, first)
		}
	})
}

// One frozen key makes the register repeat the whole read, including its other keys.
func TestReadOfSeveralKeysIsNotOvertaken(t *testing.T) {
	c := dial(t, serveEmbedded(t))
	for i := range 50 {
		free := "free" + strconv.Itoa(i)
		c.send("SET k "+free, "EXISTS k "+free, "EXISTS k "+free+"x", "SETNX "+free+" x", "SETNX "+free+"x x")
		c.want("+OK", ":1", ":1", ":1", ":1")
	}
}

func TestOverwrittenKeyIsKept(t *testing.T) {
	withOverwritten(t, 0, func(_ *testing.T, key string, a, b unifiedClient) {
		a.send("REDLOCK KEEP " + key + " a 3000")
		time.Sleep(20*time.Second + 500*time.Millisecond)
		b.say("SET "+key+" b NX PX 3000", "$-1")
		b.say("SET "+key+" b PX 3000", "+OK")
		time.Sleep(time.Second)
		a.answered("+LOST", 0)
	})
}

func TestOverwrittenKeyGoesToWaiter(t *testing.T) {
	withOverwritten(t, 0, func(t *testing.T, key string, a, b unifiedClient) {
		b.send("REDLOCK LOCK " + key + " b 3000 WAIT 2000")
		time.Sleep(time.Second)
		a.say("DELEX "+key+" IFEQ a", ":1")
		first, granted := readInteger(t, b.replies), time.Now()
		next := a.number("REDLOCK LOCK " + key + " a 3000 WAIT 4000")
		if waited := time.Since(granted); next <= first || waited < 3*time.Second {
			t.Errorf("token %d follows %d after %v, want a larger one after the TTL", next, first, waited)
		}
	})
}

func TestOverwrittenKeyIsWatched(t *testing.T) {
	withOverwritten(t, 0, func(t *testing.T, key string, a, b unifiedClient) {
		for _, tt := range []struct {
			meanwhile []string
			want      string
		}{
			{[]string{"GET " + key, "RENAME " + key + " " + key}, "*1\r\n+OK\r\n"},
			{[]string{"DEL " + key, "SET " + key + " b NX PX 3000"}, "*-1\r\n"},
			{[]string{"PEXPIRE " + key + " 9000"}, "*-1\r\n"},
			{[]string{"SET " + key + " c KEEPTTL"}, "*-1\r\n"},
			{[]string{"DEL " + key}, "*-1\r\n"},
			{nil, "*1\r\n+OK\r\n"},
		} {
			a.say("WATCH "+key, "+OK")
			for _, line := range tt.meanwhile {
				b.do(line)
			}
			a.say("MULTI", "+OK")
			a.say("SET "+key+" b PX 3000", "+QUEUED")
			if got := a.do("EXEC"); got != tt.want {
				t.Errorf("EXEC after %q: got %q, want %q", tt.meanwhile, got, tt.want)
			}
		}
	})
}

func TestOverwrittenKeyGetsDefaultTTL(t *testing.T) {
	withOverwritten(t, 10*time.Second, func(_ *testing.T, key string, a, b unifiedClient) {
		a.say("SET "+key+" b", "+OK")
		time.Sleep(9 * time.Second)
		b.say("SETNX "+key+" c", ":0")
		time.Sleep(2 * time.Second)
		b.say("SETNX "+key+" c", ":1")
		a.say("TTL "+key, ":10")
	})
}
