package e2e

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// pipeline is n commands on lock keys whose replies depend on each other's
// effects, but not on time. With seed and n it is always the same.
func pipeline(seed uint64, n, keys int) [][]string {
	rnd := rand.New(rand.NewPCG(seed, 1))
	list := make([][]string, n)
	for i := range list {
		key := fmt.Sprintf("k%d", rnd.IntN(keys))
		token := fmt.Sprintf("t%d", rnd.IntN(3))
		if list[i] = pipelineCommand(rnd.IntN(24), i, key, token); list[i] == nil {
			list[i] = secondRound(rnd.IntN(8), key, fmt.Sprintf("k%d", rnd.IntN(keys)), token)
		}
	}
	return list
}

func pipelineCommand(kind, i int, key, token string) []string {
	switch kind {
	case 0, 1, 2, 3:
		return acquire(key, token, pipelineTTL)
	case 4, 5, 6:
		return release(key, token)
	case 7:
		return extend(key, token, pipelineTTL)
	case 8, 9:
		return []string{"GET", key}
	case 10:
		return []string{"DEL", key}
	case 11:
		return []string{"EXISTS", key}
	case 12:
		return []string{"SET", key, token, "PX", pipelineTTL}
	case 13:
		return []string{"SET", key, token, "XX", "EX", "600"}
	case 14:
		return []string{"ECHO", fmt.Sprint(i)}
	case 15:
		return []string{"PEXPIRE", key, pipelineTTL}
	}
	return nil
}

// secondRound is a command that has to see what is there before it can write.
func secondRound(kind int, key, other, token string) []string {
	switch kind {
	case 0:
		return []string{"GETSET", key, token}
	case 1:
		return []string{"GETDEL", key}
	case 2:
		return []string{"SET", key, token, "KEEPTTL"}
	case 3:
		return []string{"PEXPIRE", key, "1", "GT"}
	case 4: // the second key is known only when the first has been read
		return []string{"EVAL", `if redis.call('get', KEYS[1]) then return redis.call('del', KEYS[2]) end return redis.call('set', KEYS[2], ARGV[1], 'px', 600000)`, "2", key, other, token}
	case 5:
		return []string{"EVAL", `local v = redis.call('get', KEYS[1]) if v and string.sub(v, 2) == '1' then return redis.call('set', KEYS[2], 't' .. #v, 'px', 600000) end return 0`, "2", key, other}
	case 6:
		return []string{"EVAL", `local v = redis.call('get', KEYS[1]) redis.call('set', KEYS[1], (v or '') .. '', 'px', 600000) return v`, "1", key}
	}
	return []string{"EVAL", `local n = redis.call('setnx', KEYS[1], ARGV[1]) redis.call('pexpire', KEYS[1], 600000) return n`, "1", key, token}
}

// repairTime covers anti-entropy repair of a master that stalled long enough to lose its
// connection. Replacing a stale value takes up to five passes, one op timeout apart.
const repairTime = soon + 5*opTimeout

// pipelineTTL outlasts all repairs of a test.
const pipelineTTL = "600000"

// runPipeline sends all commands at once and returns the replies.
func runPipeline(t *testing.T, addr string, commands [][]string) []string {
	t.Helper()
	c := dial(t, addr)
	for _, args := range commands {
		c.Queue(args...)
	}
	flushed := make(chan error, 1)
	go func() { flushed <- c.Flush() }()
	replies := make([]string, len(commands))
	for i := range replies {
		var err error
		if replies[i], err = c.Read(); err != nil {
			t.Fatalf("reply %d of %d: %v", i, len(replies), err)
		}
	}
	if err := <-flushed; err != nil {
		t.Fatal(err)
	}
	return replies
}

// TestPipelineOrder: replies and effects of a thousand commands on one
// connection come in order, as on one Redis.
func TestPipelineOrder(t *testing.T) {
	tier.Set(t, tier.Stress)
	for _, keys := range []int{1, 3, 100} {
		t.Run(fmt.Sprintf("%d keys", keys), func(t *testing.T) {
			plain := startRedis(t)
			m := startMasters(t, 3)
			p := startProxy(t, m)
			for seed := range uint64(3) {
				commands := pipeline(seed, 1000, keys)
				want := runPipeline(t, plain.Addr(), commands)
				got := runPipeline(t, p.Addr, commands)
				compareReplies(t, commands, got, want)
				compareState(t, plain, p, m, keys)
			}
		})
	}
}

func compareReplies(t *testing.T, commands [][]string, got, want []string) {
	t.Helper()
	wrong := 0
	for i := range want {
		if got[i] == want[i] {
			continue
		}
		if wrong++; wrong <= 5 {
			t.Errorf("command %d, %.80q: got %s, want %s", i, commands[i], got[i], want[i])
		}
	}
	if wrong > 5 {
		t.Errorf("%d of %d replies are wrong", wrong, len(want))
	}
}

// compareState waits until every master holds what the plain server holds: all
// answer, so the stragglers must get everything too. The value of a frozen key is visible only
// through the proxy.
func compareState(t *testing.T, plain *harness.Redis, p *harness.Proxy, m masters, keys int) {
	t.Helper()
	c := dial(t, p.Addr)
	for k := range keys {
		key := fmt.Sprintf("k%d", k)
		want := do(t, plain.Addr(), "GET", key)
		expect(t, c, want, "GET", key)
		for _, r := range m {
			eventually(t, repairTime, func() error {
				if got := do(t, r.Addr(), "GET", key); got != want && !isFrozen(t, r, key) {
					return fmt.Errorf("master %s holds %s at %s, want %s", r.Addr(), got, key, want)
				}
				if got, first := frozenCopy(t, r, key), frozenCopy(t, m[0], key); got != first {
					return fmt.Errorf("master %s has the frozen copy %s at %s, the first master has %s", r.Addr(), got, key, first)
				}
				return nil
			})
		}
	}
}

// frozenCopy returns the token and grant ID of the string lock that a frozen key holds.
func frozenCopy(t *testing.T, r *harness.Redis, key string) string {
	t.Helper()
	return do(t, r.Addr(), "HMGET", key, "copy", "tag")
}

// TestPipelineOrderWithAStoppedMaster: the same with one master that stalls in
// the middle and goes on.
func TestPipelineOrderWithAStoppedMaster(t *testing.T) {
	plain := startRedis(t)
	m := startMasters(t, 3)
	p := startProxy(t, m)
	for seed := range uint64(5) {
		commands := pipeline(seed, 1000, 10)
		want := runPipeline(t, plain.Addr(), commands)
		m[seed%3].Freeze()
		got := runPipeline(t, p.Addr, commands)
		m[seed%3].Thaw()
		compareReplies(t, commands, got, want)
		compareState(t, plain, p, m, 10)
	}
}
