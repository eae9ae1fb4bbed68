package e2e

import (
	"slices"
	"strings"
	"testing"
)

// With I/O threads, Redis 8 can reply before its fsync. Redis 7 and Valkey keep the order.
func TestIOThreadsCostOnlyRedis8ItsDurability(t *testing.T) {
	for _, tt := range []struct {
		name, server, threads string
		durable               bool
	}{
		{"Redis 8 with threads", "TEST_REDIS8_SERVER", "4", false},
		{"Redis 8 without threads", "TEST_REDIS8_SERVER", "1", true},
		{"Valkey with threads", "TEST_VALKEY9_SERVER", "2", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			useServerFrom(t, tt.server)
			m := startMasters(t, 3, slices.Concat(persistent, []string{"--io-threads", tt.threads})...)
			p := startProxy(t, m)
			expect(t, dial(t, p.Addr), "+OK", acquire("held", "mine", "600000")...)
			status := do(t, p.Addr, "REDLOCK", "STATUS")
			if strings.Contains(status, "locking would stop") == tt.durable || strings.Contains(status, "io-threads 1") == tt.durable {
				t.Fatalf("want a predicted wait and its remedy exactly if the masters are not durable: %s", status)
			}

			waitHeld(t, m, "held", "mine")
			p.Kill()
			restartAll(t, m)
			if tt.durable {
				expect(t, dial(t, startProxy(t, m).Addr), "$-1", acquire("held", "other", lockTTL)...)
				return
			}
			p = startUnreadyProxy(t, m.addrs())
			driveUntilStatus(t, p, func() {
				expectPart(t, do(t, p.Addr, acquire("new", "other", lockTTL)...), "-UNAVAILABLE NOQUORUM")
			}, "delayed restart")
			expectPart(t, do(t, p.Addr, "REDLOCK", "STATUS"), "io-threads")
		})
	}
}
