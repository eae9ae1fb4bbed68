package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// Batches of acquires use MSETEX if the master allows it, and store the same keys either way.
func TestBatchesOfAcquiresUseMSETEX(t *testing.T) {
	const locks = 600
	for _, variable := range []string{"TEST_REDIS8_SERVER", "TEST_VALKEY9_SERVER"} {
		for _, rights := range []string{"+msetex", "-msetex"} {
			t.Run(variable+" "+rights, func(t *testing.T) {
				useServerFrom(t, variable)
				m := startMasters(t, 1)
				master := dial(t, m[0].Addr())
				expect(t, master, "+OK", "ACL", "SETUSER", "default", rights)
				addr := startProxy(t, m).Addr
				c := dial(t, addr)
				held := func(i int) bool { return i%100 == 77 }
				hours := func(i int) int { return 1 + i/5%3 }
				var commands [][]string
				for i := range locks {
					if held(i) {
						expect(t, c, "+OK", "SET", fmt.Sprint(i), "other", "NX", "EX", fmt.Sprint(3600*hours(i)))
					}
					commands = append(commands, []string{"SET", fmt.Sprint(i), "mine", "NX", "EX", fmt.Sprint(3600 * hours(i))})
				}
				for i, reply := range runPipeline(t, addr, commands) {
					if (reply == "+OK") == held(i) {
						t.Fatalf("acquire %d: got %s", i, reply)
					}
					want := fmt.Sprintf("[%q :%d :1]", map[bool]string{true: "other", false: "mine"}[held(i)], hours(i))
					expect(t, master, want, "EVAL", lockAndCompanion, "2", fmt.Sprint(i), fmt.Sprint("redlock-proxy:{redlock}:g:", i))
				}
				if used := strings.Contains(on(t, master, "INFO", "commandstats"), "cmdstat_msetex:"); used != (rights == "+msetex") {
					t.Errorf("MSETEX was used: %v", used)
				}
				expect(t, master, "[]", "ACL", "LOG")
			})
		}
	}
}

// lockAndCompanion returns a lock's token, its TTL in hours, and whether its companion expires with it.
const lockAndCompanion = `return {redis.call('GET', KEYS[1]), math.floor(redis.call('TTL', KEYS[1]) / 3600 + 0.5),
	redis.call('PEXPIRETIME', KEYS[1]) == redis.call('PEXPIRETIME', KEYS[2])}`
