package e2e

import (
	"errors"
	"net"
	"os/exec"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// phpredis returns false for the code NOQUORUM, as it does for a held lock or a missing key.
func TestPHPThrowsWithoutAQuorum(t *testing.T) {
	if exec.Command("php", "--ri", "redis").Run() != nil {
		missing(t, "phpredis")
	}
	m := startMasters(t, 3)
	p := startProxy(t, m)
	killMasters(t, p, m[:2])
	host, port, _ := net.SplitHostPort(p.Addr)
	out := expectProgram(t, 0, "", "php", "../clients/php/outage_calls.php", host, port)
	for _, call := range []string{"set", "get", "incr", "eval"} {
		expectPart(t, out, call+" threw UNAVAILABLE NOQUORUM ")
	}
}

// Only the Cluster port can use CLUSTERDOWN, the one code on which phpredis's RedisCluster throws.
func TestErrorCodeWithoutAQuorum(t *testing.T) {
	m := startMasters(t, 1)
	m[0].Kill()
	for flag, want := range map[string][2]string{
		"":                            {"-UNAVAILABLE NOQUORUM ", "-UNAVAILABLE NOQUORUM "},
		"--noquorum-code=noquorum":    {"-NOQUORUM ", "-NOQUORUM "},
		"--noquorum-code=clusterdown": {"-UNAVAILABLE NOQUORUM ", "-CLUSTERDOWN NOQUORUM "},
	} {
		cluster := freeAddr(t)
		p := startUnreadyProxy(t, m.addrs(), append(strings.Fields(flag), "--cluster-listen", cluster)...)
		for i, addr := range []string{p.Addr, cluster} {
			awaitReplyWith(t, dial(t, addr), want[i], "GET", "lock")
		}
	}
}

// phpredis would return false for ERR, which means "held" to its caller.
func TestMigrationErrorsAreUnavailable(t *testing.T) {
	m, backend := startMasters(t, 1), startRedis(t)
	with, without := startProxy(t, m, "--data", backend.Addr(), "--lock-keys", "lock:*"), startProxy(t, m)
	eventually(t, soon, func() error { return moved(t, with.Addr, "DATA") })
	eventually(t, soon, func() error {
		reply, err := harness.Do(without.Addr, "GET", "lock:a")
		if err == nil && !strings.HasPrefix(reply, "-UNAVAILABLE redlock-proxy: the locks of this quorum are on another Redis") {
			err = errors.New(reply)
		}
		return err
	})
}
