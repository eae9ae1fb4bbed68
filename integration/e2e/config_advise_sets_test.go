package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// flagAfter returns the quoted value that follows a text in the advice.
func flagAfter(t *testing.T, advice, text string) string {
	t.Helper()
	match := regexp.MustCompile(regexp.QuoteMeta(text) + ` '(.*)'`).FindStringSubmatch(advice)
	if match == nil {
		t.Fatalf("want %q in %s", text, advice)
	}
	return match[1]
}

func TestOfferedSetServesAnotherWorker(t *testing.T) {
	t.Parallel()
	const (
		take = `if redis.call('exists',KEYS[1]) == 1 then return 0 end redis.call('set',KEYS[1],ARGV[1])
			redis.call('sadd','workers',ARGV[1]) return redis.call('sadd','held:'..ARGV[1],KEYS[1])`
		free = `if redis.call('get',KEYS[1]) ~= ARGV[1] then return 0 end redis.call('srem','held:'..ARGV[1],KEYS[1]) return redis.call('del',KEYS[1])`
	)
	work := func(holder, rival *harness.Conn, worker string) {
		expect(t, holder, ":1", "EVAL", take, "1", "task:7", worker)
		expect(t, rival, ":0", "EVAL", take, "1", "task:7", worker)
		expect(t, holder, ":1", "EVAL", free, "1", "task:7", worker)
		expect(t, holder, ":1", "SREM", "workers", worker)
		expect(t, holder, ":1", "INCR", "schema-lock")
		expect(t, rival, ":2", "INCR", "schema-lock")
		expect(t, holder, ":1", "DEL", "schema-lock")
	}
	backend, m := startRedis(t), startMasters(t, 3)
	direct := dial(t, backend.Addr())
	advice := adviseDuring(t, direct, backend.Addr(), func() { work(direct, direct, "alpha") })
	patterns := flagAfter(t, advice, "With set 1: --lock-keys")
	if advisedKeys(advice) != "schema-lock" || patterns != "schema-lock,held:*,task:*,workers" {
		t.Fatalf("got %s", advice)
	}
	flags := []string{"--data", backend.Addr(), "--lock-keys", patterns}
	work(dial(t, startProxy(t, m, flags...).Addr), dial(t, startProxy(t, m, flags...).Addr), "beta")
}

func TestAdviseLeavesAGroupThatIsTooLargeAndStatusAgrees(t *testing.T) {
	t.Parallel()
	const (
		withReceipt = `if redis.call('get',KEYS[1]) == ARGV[1] then redis.call('set',KEYS[2],1,'EX',600) return redis.call('del',KEYS[1]) end`
		withSignal  = `if redis.call('get',KEYS[1]) == ARGV[1] then redis.call('rpush',KEYS[2],1) redis.call('expire',KEYS[2],600) return redis.call('del',KEYS[1]) end`
	)
	work := func(c *harness.Conn) {
		for i := range 2 {
			expect(t, c, "+OK", "SET", "{report}:holder", "t", "NX", "EX", "600")
			expect(t, c, ":1", "EVAL", withReceipt, "2", "{report}:holder", fmt.Sprint("{report}:released:", i), "t")
			expect(t, c, "+OK", "SET", "lock:page", "t", "NX", "EX", "600")
			expect(t, c, ":1", "EVAL", withSignal, "2", "lock:page", "lock:signal:page", "t")
		}
	}
	backend := startRedis(t)
	direct := dial(t, backend.Addr())
	expect(t, direct, ":1", "EVAL", `for i = 1, 2000 do redis.call('set','{report}:released:'..i,1,'EX',600) end return 1`, "0")
	advice := adviseDuring(t, direct, backend.Addr(), func() { work(direct) })
	want := `(?s)Leave on the backend.*"{report}:holder".*too large.*only grow.*"lock:signal:page"`
	if advisedKeys(advice) != "lock:*" || !regexp.MustCompile(want).MatchString(advice) {
		t.Fatalf("got %s", advice)
	}
	expect(t, direct, ":1", "DEL", "lock:signal:page")
	p := startProxy(t, startMasters(t, 3), "--data", backend.Addr(), "--lock-keys", "lock:*", "--data-keys", flagAfter(t, advice, "--data-keys"))
	work(dial(t, p.Addr))
	if status := do(t, p.Addr, "REDLOCK", "STATUS"); strings.Contains(status, "advise") {
		t.Errorf("status still refers to advise: %s", status)
	}
}
