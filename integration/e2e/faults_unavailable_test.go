package e2e

import (
	"errors"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// phpredis's RedisCluster throws on no other code.
func TestClusterDownIsOnlyForTheClusterPort(t *testing.T) {
	m := startMasters(t, 1)
	m[0].Kill()
	for code, want := range map[string][2]string{
		"unavailable": {"-UNAVAILABLE ", "-UNAVAILABLE "},
		"clusterdown": {"-UNAVAILABLE ", "-CLUSTERDOWN "},
	} {
		cluster := freeAddr(t)
		p := startUnreadyProxy(t, m.addrs(), "--noquorum-code", code, "--cluster-listen", cluster)
		for i, addr := range []string{p.Addr, cluster} {
			awaitReplyWith(t, dial(t, addr), want[i], "GET", "lock")
		}
	}
}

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
