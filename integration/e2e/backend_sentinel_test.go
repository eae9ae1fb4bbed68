package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// startRedisSentinel runs a real Sentinel, with a password, that monitors primary as "cache".
func startRedisSentinel(t *testing.T, primary *harness.Redis) (*harness.Process, string) {
	t.Helper()
	port, err := harness.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf("bind 127.0.0.1\nport %d\nrequirepass watch\nsentinel monitor cache 127.0.0.1 %d 2\n"+
		"sentinel down-after-milliseconds cache 2000\nsentinel failover-timeout cache 4000\n", port, primary.Port)
	return runRedisSentinel(t, config), harness.LocalAddr(port)
}

func runRedisSentinel(t *testing.T, config string, flags ...string) *harness.Process {
	t.Helper()
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	sentinel, err := harness.Start("redis-server", append([]string{file, "--sentinel"}, flags...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sentinel.Kill)
	return sentinel
}

// TestDataBackendFollowsSentinel hangs the primary and kills the only Sentinel in the URL.
func TestDataBackendFollowsSentinel(t *testing.T) {
	t.Parallel()
	const user = "--user app on >secret ~* &* +@all"
	primary := startBackend(t, strings.Fields(user+" --repl-diskless-sync-delay 0")...)
	replica := startBackend(t, strings.Fields(fmt.Sprint(user, " --replicaof 127.0.0.1 ", primary.Port))...)
	awaitReplyAt(t, "master_link_status:up", replica.Addr(), "INFO", "replication")
	first, address := startRedisSentinel(t, primary)
	second, _ := startRedisSentinel(t, primary)
	third, _ := startRedisSentinel(t, primary)
	for _, sentinel := range []*harness.Process{first, second, third} {
		eventually(t, time.Minute, func() error {
			if log := sentinel.Log(); strings.Count(log, "+sentinel ") < 2 || !strings.Contains(log, "+slave ") {
				return fmt.Errorf("discovery is incomplete:\n%s", log)
			}
			return nil
		})
	}
	p := startProxyOn(t, nil, "--data", "redis+sentinel://app:secret@"+address+"/cache?sentinel_password=watch", "--lock-keys", "lock:*", "--data-timeout", "1h")
	awaitReplyAt(t, "OK", p.Addr, "SET", "n", "70")
	awaitReplyAt(t, "70", replica.Addr(), "GET", "n")

	first.Kill()
	primary.Freeze()
	if got, err := harness.Do(p.Addr, "INCR", "n"); err == nil && !strings.Contains(fmt.Sprint(got), "LOADING") {
		t.Errorf("a write to the hung primary returned %v", got)
	}
	awaitReplyAt(t, "OK", p.Addr, "SET", "after", "failover")
	awaitReplyAt(t, "failover", replica.Addr(), "GET", "after")
	awaitReplyAt(t, "70", p.Addr, "GET", "n") // INCR was not resent
	awaitReplyAt(t, replica.Addr()+" is up", p.Addr, "REDLOCK", "STATUS")
}

// TestDataSentinelOverTLS uses servers that require a client certificate.
func TestDataSentinelOverTLS(t *testing.T) {
	t.Parallel()
	ca := newPKI(t)
	freePort := func() string { return strings.TrimPrefix(freeAddr(t), "127.0.0.1:") }
	secured := func(port string, more ...string) []string {
		return ca.flags(port, append(more, "--tls-replication", "yes")...)
	}
	primaryPort := freePort()
	primary := startBackend(t, secured(primaryPort, "--repl-diskless-sync-delay", "0")...)
	replica := startBackend(t, secured(freePort(), "--replicaof", "127.0.0.1", primaryPort)...)
	awaitReplyAt(t, "master_link_status:up", replica.Addr(), "INFO", "replication")
	control, port := freePort(), freePort()
	runRedisSentinel(t, "bind 127.0.0.1\nport "+control+"\nsentinel monitor cache 127.0.0.1 "+primaryPort+" 1\n", secured(port)...)
	trusting := func(caFile string) *harness.Proxy {
		return startProxyOn(t, nil, "--data", "rediss+sentinel://127.0.0.1:"+port+"/cache", "--lock-keys", "lock:*",
			"--data-tls-ca-cert-file", caFile, "--masters-tls-cert-file", ca.client.Cert, "--masters-tls-key-file", ca.client.Key)
	}
	p := trusting(ca.File)
	awaitReplyAt(t, "OK", p.Addr, "SET", "k", "before")
	awaitReplyAt(t, "before", replica.Addr(), "GET", "k")
	awaitReplyAt(t, "unknown authority", trusting(newPKI(t).File).Addr, "GET", "k")

	awaitReplyAt(t, "OK", "127.0.0.1:"+control, "SENTINEL", "FAILOVER", "cache")
	awaitReplyAt(t, "role:master", replica.Addr(), "INFO", "replication")
	primary.Kill()
	awaitReplyAt(t, "OK", p.Addr, "SET", "k", "after")
	awaitReplyAt(t, "after", replica.Addr(), "GET", "k")
}
