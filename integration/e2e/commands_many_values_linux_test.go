package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

// Within the budget, the transaction needs longer than the lease of its intents to reserve the keys.
func TestManySmallValuesCommitBesideAnotherProxysReader(t *testing.T) {
	tier.Set(t, tier.Timing) // the retry sends 16 MB, which must arrive within the op timeout
	const (
		keys  = 500
		count = "local n = 0 for _, key in ipairs(KEYS) do n = n + redis.call('HLEN', key) end redis.call('HSET', KEYS[1], 'n', n) return n"
	)
	m := startMasters(t, 1)
	distant, delay := startDelayedProxy(t, m)
	near := dial(t, startProxy(t, m).Addr)
	script := []string{"EVAL", count, strconv.Itoa(keys)}
	for i := range keys {
		script = append(script, fmt.Sprint("page:", i))
		expect(t, near, ":1", "HSET", script[len(script)-1], "f", strings.Repeat("x", 32_000))
	}
	writer := dial(t, distant.Addr)
	delay(50 * time.Millisecond)

	var reader sync.WaitGroup
	var done atomic.Bool
	defer reader.Wait()
	defer done.Store(true)
	reader.Go(func() {
		for ; !done.Load(); time.Sleep(50 * time.Millisecond) {
			if _, err := near.Do("HLEN", "page:0"); err != nil {
				t.Errorf("HLEN: %v", err)
				return
			}
		}
	})
	expect(t, writer, ":500", script...)
}
