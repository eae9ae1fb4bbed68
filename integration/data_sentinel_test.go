package integration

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
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	config := fmt.Sprintf("bind 127.0.0.1\nport %d\nrequirepass watch\nsentinel monitor cache 127.0.0.1 %d 2\n"+
		"sentinel down-after-milliseconds cache 2000\nsentinel failover-timeout cache 4000\n", port, primary.Port)
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	sentinel, err := harness.Start("redis-server", []string{file, "--sentinel"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sentinel.Kill)
	return sentinel, harness.LocalAddr(port)
}

func awaitReplyAt(t *testing.T, want, addr string, args ...string) {
	t.Helper()
	eventually(t, time.Minute, func() error {
		if got, err := harness.Do(addr, args...); err != nil || !strings.Contains(fmt.Sprint(got), want) {
			return fmt.Errorf("%s: got %v, %v; want %s", args, got, err, want)
		}
		return nil
	})
}

// TestDataBackendFollowsSentinel hangs the primary and kills the only Sentinel in the URL.
func TestDataBackendFollowsSentinel(t *testing.T) {
	t.Parallel()
	const user = "--user app on >secret ~* &* +@all"
	primary := startRedis(t, strings.Fields(user+" --repl-diskless-sync-delay 0")...)
	replica := startRedis(t, strings.Fields(fmt.Sprint(user, " --replicaof 127.0.0.1 ", primary.Port))...)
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
