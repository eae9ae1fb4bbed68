package integration

import (
	"errors"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// phpredis would return false for ERR, which means "held" to its caller.
func TestMigrationErrorsAreUnavailable(t *testing.T) {
	m, backend := startMasters(t, 1), startRedis(t)
	with, without := startProxy(t, m, "--data", backend.Addr(), "--lock-keys", "lock:*"), startProxy(t, m, "--noquorum-code", "UNAVAILABLE")
	eventually(t, soon, func() error { return moved(t, with.Addr, "DATA") })
	eventually(t, soon, func() error {
		reply, err := harness.Do(without.Addr, "GET", "lock:a")
		if err == nil && !strings.HasPrefix(reply, "-UNAVAILABLE redlock-proxy: the locks of this quorum are on another Redis") {
			err = errors.New(reply)
		}
		return err
	})
}
