package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func usedMemory(t *testing.T, r *harness.Redis) int {
	t.Helper()
	used, err := strconv.Atoi(regexp.MustCompile(`used_memory:(\d+)`).FindStringSubmatch(do(t, r.Addr(), "INFO", "memory"))[1])
	noError(t, err)
	return used
}

func TestAbsentMasterRejoinsFullMasters(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m[2:])
	p := startProxyOn(t, append(m[:2].addrs(), addrs...))
	waitRecords(t, m, `"format":4`)
	relays[0].Lose(true)
	m[2].Kill()
	c := dial(t, p.Addr)
	for i := range 2000 {
		key := fmt.Sprint(i, strings.Repeat("x", 900))
		expect(t, c, ":1", "INCR", key)
		expect(t, c, ":1", "PEXPIRE", key, "500")
	}
	noError(t, m[2].Start())
	waitReply(t, m, "+OK", "CONFIG", "SET", "maxmemory", strconv.Itoa(usedMemory(t, m[0])-1<<20))
	expectPart(t, on(t, c, acquire("refused", "mine", lockTTL)...), "OOM")
	relays[0].Lose(false)
	relays[0].Cut()
	awaitTextInReply(t, p.Addr, "+OK", acquire("lock", "mine", lockTTL)...)
}
