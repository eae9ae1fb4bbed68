package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// Redis 7.0 waits for the writes of all connections, so it cannot show this.
func TestWaitOnTheDataBackendCoversTheClientsWrites(t *testing.T) {
	for _, variable := range []string{"TEST_REDIS8_SERVER", "TEST_VALKEY9_SERVER"} {
		t.Run(variable, func(t *testing.T) {
			useServerFrom(t, variable)
			primary := startRedis(t, "--repl-diskless-sync-delay", "0")
			replica := startRedis(t, "--appendonly", "yes", "--appendfsync", "always")
			do(t, replica.Addr(), append([]string{"REPLICAOF"}, strings.Split(primary.Addr(), ":")...)...)
			p := startProxy(t, startMasters(t, 3), dataBackendFlags(primary)...)
			afterWrite := func(wait ...string) string {
				c := dial(t, p.Addr)
				expect(t, c, "+OK", "SET", "order", "1")
				return on(t, c, wait...)
			}
			eventually(t, soon, func() error {
				if got := afterWrite("WAIT", "1", "500") + afterWrite("WAITAOF", "0", "1", "500"); got != ":1[:0 :1]" {
					return fmt.Errorf("a working replica: got %s", got)
				}
				return nil
			})
			replica.Freeze()
			defer replica.Thaw()
			if got := afterWrite("WAIT", "1", "100") + afterWrite("WAITAOF", "0", "1", "100"); got != ":0[:0 :0]" {
				t.Errorf("a frozen replica: got %s", got)
			}
			expect(t, dial(t, primary.Addr()), ":1", "DBSIZE")
		})
	}
}
