package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const countAll = `local n for _, k in ipairs(KEYS) do n = redis.call('hincrby', k, 'n', 1) end return n`

// pipelined sends commands in one write, and returns their replies.
func pipelined(t *testing.T, addr string, commands [][]string) (replies []string) {
	t.Helper()
	c := dial(t, addr)
	for _, args := range commands {
		c.Queue(args...)
	}
	if err := c.Flush(); err != nil {
		t.Error(err)
	}
	for range commands {
		reply, err := c.Read()
		if err != nil {
			t.Error(err)
			break
		}
		replies = append(replies, reply)
	}
	return replies
}

func TestPipelinedScriptsBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	const perProxy = 30
	m := startMasters(t, 3)
	proxies := []*harness.Proxy{startProxy(t, m), startProxy(t, m), startReady(t, releasedBinary(t, harness.LastRelease), m)}
	counts := make([]int64, perProxy*len(proxies))
	var connections sync.WaitGroup
	for p, proxy := range proxies {
		var commands [][]string
		for i := range perProxy {
			commands = append(commands, []string{"EVAL", countAll, "2", fmt.Sprint("user:", i%7), "all"})
		}
		connections.Go(func() {
			mine := counts[p*perProxy:]
			for i, reply := range pipelined(t, proxy.Addr, commands) {
				if mine[i], _ = strconv.ParseInt(reply[1:], 10, 64); mine[i] == 0 || i > 0 && mine[i] <= mine[i-1] {
					t.Errorf("proxy %d, script %d: got %s after %v", p, i, reply, mine[:i])
				}
			}
		})
	}
	connections.Wait()
	wantEachCountOnce(t, counts)
}

func TestPipelinedScriptOnAForeignKeyFailsAlone(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	for _, r := range m {
		do(t, r.Addr(), "RPUSH", "foreign", "x")
		do(t, r.Addr(), "EXPIRE", "foreign", "600")
	}
	var commands [][]string
	for _, key := range []string{"a", "b", "foreign", "c", "d"} {
		commands = append(commands, []string{"EVAL", countAll, "2", key, "all"})
	}
	got := pipelined(t, p.Addr, commands)
	if len(got) != 5 || !strings.Contains(got[2], "WRONGTYPE") || got[0]+got[1]+got[3]+got[4] != ":1:2:3:4" {
		t.Errorf("got %q, want only the third script to fail", got)
	}
}

func TestPipelinedReadsOnFullMasters(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	expect(t, dial(t, p.Addr), ":1", "EVAL", countAll, "2", "a", "b")
	for _, r := range m {
		do(t, r.Addr(), "CONFIG", "SET", "maxmemory", "1")
	}
	read := []string{"EVAL", `return redis.call('hlen', KEYS[1]) + redis.call('hlen', KEYS[2])`, "2", "a", "absent"}
	expect(t, dial(t, p.Addr), ":1", read...)
	if got := strings.Join(pipelined(t, p.Addr, [][]string{read, read, read, read}), ""); got != ":1:1:1:1" {
		t.Errorf("got %s, want every read to succeed", got)
	}
}
