package proxy

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
)

// lockNames returns n lock keys, each preceded by a space.
func lockNames(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprint(&b, " lock:", i)
	}
	return b.String()
}

func TestLongCommandsAreLikeRedis(t *testing.T) {
	_, addr := serveData(t)
	control, locks := realredis.Run(t), lockNames(2049)
	for _, keys := range []string{locks, " a" + locks + " b lock:0"} {
		for _, remove := range []string{"DEL", "UNLINK"} {
			lines := []string{"SET a 1", "SET lock:0 first", "INCR lock:1023", "HSET lock:1024 f v", "SET lock:2048 last NX EX 600",
				"MGET" + keys, "EXISTS" + keys, "TOUCH" + keys, remove + keys, "GET lock:2048", "EXISTS" + keys}
			if got, want := sayAll(t, addr, lines...), sayAll(t, control.Addr, lines...); got != want {
				t.Errorf("without nils: got %q, want %q", strings.ReplaceAll(got, "$-1\r\n", ""), strings.ReplaceAll(want, "$-1\r\n", ""))
			}
		}
	}
}

func TestLongCommandsHaveLimits(t *testing.T) {
	_, addr := serveData(t)
	for line, want := range map[string]string{
		"EXISTS" + lockNames(100_000):                        ":0\r\n",
		"EXISTS" + lockNames(100_001):                        "-ERR this proxy takes at most 100000 keys in one command\r\n",
		"SADD lock:t" + strings.Repeat(" x", maxLocalArgs-2): ":1\r\n",
		"SADD lock:s" + strings.Repeat(" x", maxLocalArgs):   "-" + errLocalArgs.Text + "\r\n",
		"RPUSH l" + strings.Repeat(" x", 1<<20-2):            ":1048574\r\n",
	} {
		if got := sayAll(t, addr, line); got != want {
			t.Errorf("%.20s: got %q, want %q", line, got, want)
		}
	}
}

func TestRefusedDeleteKeepsItsDataKeys(t *testing.T) {
	_, addr := serveData(t)
	got := sayAll(t, addr, "SET a 1", "DEL a"+lockNames(100_001), "EXISTS a")
	if want := "+OK\r\n-ERR this proxy takes at most 100000 keys in one command\r\n:1\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFailedBatchEndsItsCommand(t *testing.T) {
	q := newFakeQuorum()
	q.start = func(op *redlock.Op) {
		if op.Outcome = (redlock.Outcome{}); string(op.Swap.Key) == "lock:1500" {
			op.Outcome.Err = errors.New("no answer")
		}
		op.Done(op)
	}
	_, addr := serve(t, Config{}, q)
	reply, rest, _ := strings.Cut(sayAll(t, addr, "DEL"+lockNames(5000), "PING"), "\r\n")
	if !strings.HasPrefix(reply, "-NOQUORUM the first 1024 lock keys were processed; ") || rest != "+PONG\r\n" {
		t.Errorf("got %q, then %q", reply, rest)
	}
	q.await(t, 2048, 0)
}

func TestArgumentsCountAsClientMemory(t *testing.T) {
	const n = 200_000
	_, s, addr := runData(t)
	c := dial(t, addr)
	c.sendRepeatedly(1, "MULTI", "RPUSH l"+strings.Repeat(" x", n))
	c.want("+OK", "+QUEUED")
	c.send("PING")
	c.want("+QUEUED")
	if held := s.memory.held.Load(); held < 24*n {
		t.Errorf("%d bytes are counted for %d arguments", held, n)
	}
}
