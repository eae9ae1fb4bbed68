package e2e

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

// The masters' copies end up to a millisecond apart, and before the TTL as counted from the reply.
func TestLockThatReadsAsExpiredStaysExpired(t *testing.T) {
	tier.Set(t, tier.Timing)
	m := startMasters(t, 5)
	granting, other := startProxy(t, m), startProxy(t, m)
	reader := dial(t, granting.Addr)
	for through, addr := range map[string]string{"granting proxy": granting.Addr, "other proxy": other.Addr} {
		for name, command := range map[string]func(key string) []string{
			"release": func(key string) []string { return release(key, "holder") },
			"extend":  func(key string) []string { return extend(key, "holder", "30000") },
		} {
			t.Run(name+"/"+through, func(t *testing.T) {
				holder := dial(t, addr)
				for i := range 10 {
					key := fmt.Sprint(t.Name(), i)
					sent := mustAcquire(t, reader, key, 20*time.Millisecond)
					for on(t, reader, "GET", key) != "$-1" {
						if time.Since(sent) > soon {
							t.Fatalf("%s does not expire", key)
						}
					}
					expect(t, holder, ":0", command(key)...)
				}
			})
		}
	}
}
