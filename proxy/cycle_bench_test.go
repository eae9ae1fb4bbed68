package proxy

import (
	"log/slog"
	"testing"

	"redlock-proxy/redlock/masters"
)

// BenchmarkLockCycle acquires and releases a lock on embedded masters.
func BenchmarkLockCycle(b *testing.B) {
	for name, cycle := range map[string][2]string{
		"string": {"SET job owner NX PX 30000", "DELEX job IFEQ owner"},
		"hash": {
			`EVAL "if redis.call('exists', KEYS[1]) == 1 then return 0 end redis.call('hincrby', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], 30000)" 1 job owner`,
			`EVAL "if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end redis.call('hincrby', KEYS[1], ARGV[1], -1) return redis.call('del', KEYS[1])" 1 job owner`,
		},
	} {
		b.Run(name, func(b *testing.B) {
			log := slog.New(slog.DiscardHandler)
			locks, err := masters.Open(masters.Config{Embedded: 3, Logger: log})
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(locks.Close)
			_, addr := serveLocks(b, Config{Locks: locks, Logger: log})
			c, acquired := dial(b, addr), map[string]string{"string": "+OK", "hash": ":1"}[name]
			b.ReportAllocs()
			for b.Loop() {
				c.send(cycle[0])
				c.want(acquired)
				c.send(cycle[1])
				c.want(":1")
			}
		})
	}
}
