package e2e

import (
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

// A message to a server that hangs is unfinished for 3 s, which a stop must not wait for.
func TestStopEndsWithinASecondOfItsTimeout(t *testing.T) {
	tier.Set(t, tier.Timing)
	const timeout = 100 * time.Millisecond
	const releaseAndWake = "redis.call('del', KEYS[1]) redis.call('spublish', 'released', KEYS[1]) return 1"
	for _, hanging := range []string{"the data backend", "the masters"} {
		t.Run(hanging, func(t *testing.T) {
			m, backend := startMasters(t, 3), startRedis(t)
			flags := append(dataBackendFlags(backend), "--shutdown-timeout", timeout.String(), "--drain-time", "0s")
			silent := startProxy(t, m, flags...)
			suspendProxy(t, silent) // the other proxy then announces its stop
			p := startProxy(t, m, flags...)
			c := dial(t, p.Addr)
			cycle := func() {
				expect(t, c, "+OK", acquire("lock:1", "mine", lockTTL)...)
				expect(t, c, ":1", "EVAL", releaseAndWake, "1", "lock:1")
			}
			cycle()
			if hanging == "the data backend" {
				backend.Freeze()
				cycle()
			} else {
				m[0].Freeze()
				m[1].Freeze()
			}
			noError(t, c.Close())

			began := time.Now()
			stopGracefully(t, p)
			if took := time.Since(began); took > timeout+time.Second {
				t.Errorf("the stop took %v, want at most a second more than %v", took, timeout)
			}
		})
	}
}
