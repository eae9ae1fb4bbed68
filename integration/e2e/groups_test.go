package e2e

import (
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

// holdHash takes a lock as Redisson does: a hash that counts how often its holder has it.
const holdHash = `if redis.call('exists', KEYS[1]) == 0 or redis.call('hexists', KEYS[1], ARGV[2]) == 1 then
redis.call('hincrby', KEYS[1], ARGV[2], 1) redis.call('pexpire', KEYS[1], ARGV[1]) return nil end return redis.call('pttl', KEYS[1])`

const dropHash = `if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return nil end
if redis.call('hincrby', KEYS[1], ARGV[1], -1) > 0 then return 0 end return redis.call('del', KEYS[1])`

// TestCountersAndHashesOutliveTheirMasters: while masters restart empty, one after the
// other, and are stopped, no number is drawn twice through two proxies, and no two hold a
// lock that is a hash.
func TestCountersAndHashesOutliveTheirMasters(t *testing.T) {
	tier.Set(t, tier.Stress)
	m := startMasters(t, 3)
	proxies := []string{startProxy(t, m).Addr, startProxy(t, m).Addr}
	var (
		callers         sync.WaitGroup
		over            atomic.Bool
		mu              sync.Mutex
		drawn           = map[string]int{}
		holding         atomic.Int32
		locked, unknown atomic.Int32
	)
	for i := range 6 {
		c, name := dial(t, proxies[i%2]), strconv.Itoa(i)
		callers.Go(func() {
			for !over.Load() {
				if n := on(t, c, "INCR", "counter"); strings.HasPrefix(n, ":") {
					mu.Lock()
					drawn[n]++
					mu.Unlock()
				}
				switch got := on(t, c, "EVAL", holdHash, "1", "hash", "60000", name); {
				case got == "$-1":
					if holding.Add(1) > 1 {
						t.Errorf("%s holds the lock beside somebody else", name)
					}
					locked.Add(1)
					holding.Add(-1)
					for on(t, c, "EVAL", dropHash, "1", "hash", name)[0] == '-' {
					}
				case got[0] == '-': // it may be held: whoever asks again gets it once more
					unknown.Add(1)
					for on(t, c, "EVAL", `return redis.call('hdel', KEYS[1], ARGV[1])`, "1", "hash", name)[0] == '-' {
					}
				}
			}
		})
	}
	for _, r := range m {
		time.Sleep(300 * time.Millisecond)
		if err := r.Restart(); err != nil {
			t.Fatal(err)
		}
		for _, proxy := range proxies {
			waitStanding(t, proxy, r, "votes")
		}
	}
	eventually(t, time.Minute, func() error {
		mu.Lock()
		defer mu.Unlock()
		if len(drawn) < 100 || locked.Load() < 50 {
			return errors.New("that is too little to test anything")
		}
		return nil
	})
	over.Store(true)
	callers.Wait()
	for n, times := range drawn {
		if times > 1 {
			t.Errorf("%s was drawn %d times", n, times)
		}
	}
	t.Logf("%d numbers, %d locks, %d unknown", len(drawn), locked.Load(), unknown.Load())
}
