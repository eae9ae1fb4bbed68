package data

import (
	"log/slog"
	"strings"
	"testing"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
)

func TestScanFindsLocksWithoutInfoOnRedis(t *testing.T) {
	for _, rules := range [][]string{{"+@all"}, {"-@dangerous"}, {"-info", "-dbsize"}} {
		t.Run(strings.Join(rules, " "), func(t *testing.T) {
			t.Parallel()
			server := realredis.Run(t, "--databases", "4")
			r := Open(Config{Addr: dial.Addr{Address: server.Addr}, LockKeys: []string{"lock:*"}, Logger: slog.New(slog.DiscardHandler)})
			t.Cleanup(r.Close)
			err := withConn(t.Context(), r.open, func(c *dial.Conn) error {
				_, err := c.Do([]string{"SELECT", "3"}, []string{"SET", "lock:a", "t"}, append([]string{"ACL", "SETUSER", "default"}, rules...))
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
			if !r.HoldsLocks(t.Context()) {
				t.Error("a new quorum would start on the masters")
			}
			left, err := r.Locks(t.Context(), r.LockKeys())
			found := left.String()
			if !strings.HasPrefix(found, `1, including "lock:a"`) || !r.KnowsLock(3, "lock:a") {
				t.Errorf("got %q, %v; want the lock once, in database 3", found, err)
			}
		})
	}
}
