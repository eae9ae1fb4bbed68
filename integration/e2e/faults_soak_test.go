package e2e

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

var soakTime = flag.Duration("soak.time", 2*time.Second, "how long the soak test creates keys")

// clientKeys is a script that lists some of a master's keys, without the proxies' own.
const clientKeys = `local left = {} for _, key in ipairs(redis.call('KEYS', '*')) do
if #left < 10 and key:sub(1, 14) ~= 'redlock-proxy:' then left[#left + 1] = key .. ' ' .. redis.call('PTTL', key) end end return left`

// TestSoakLeavesTheMastersEmpty creates short-lived keys of every type through two proxies,
// while one master restarts.
func TestSoakLeavesTheMastersEmpty(t *testing.T) {
	tier.Set(t, tier.Timing) // load for a fixed period
	m := startMasters(t, 3)
	proxies := []string{startProxy(t, m).Addr, startProxy(t, m).Addr}
	end := time.Now().Add(*soakTime)
	var clients sync.WaitGroup
	for i, commands := range [][2]string{
		{"INCR KEY", "EXPIRE KEY 1"},
		{"HSET KEY f 1", "EXPIRE KEY 1"},
		{"SADD {KEY}:set m", "EXPIRE {KEY}:set 1"},
		{"ZADD KEY 1 m", "EXPIRE KEY 2"},
		{"RPUSH KEY a", "DEL KEY"},
		{"SET KEY token NX EX 2", "EXPIRE KEY 1"},
	} {
		conns := [2]*harness.Conn{dial(t, proxies[0]), dial(t, proxies[i%2])}
		clients.Go(func() {
			for n := 0; n < 20 || time.Now().Before(end); n++ {
				for step, command := range commands {
					args := strings.Fields(strings.ReplaceAll(command, "KEY", fmt.Sprintf("soak:%d:%d", i, n)))
					if reply := on(t, conns[step], args...); strings.HasPrefix(reply, "-") {
						t.Errorf("%s: %s", args, reply)
						return
					}
				}
			}
		})
	}
	time.Sleep(*soakTime / 2)
	err := m[2].Restart()
	if clients.Wait(); err != nil {
		t.Fatal(err)
	}
	eventually(t, 2*time.Minute+*soakTime, func() error {
		for _, master := range m {
			if left := do(t, master.Addr(), "EVAL", clientKeys, "0"); left != "[]" {
				time.Sleep(250 * time.Millisecond) // the script is too heavy to poll faster
				return fmt.Errorf("%s still stores %s", master.Addr(), left)
			}
		}
		return nil
	})
	expect(t, dial(t, proxies[0]), ":0", "DBSIZE")
}
