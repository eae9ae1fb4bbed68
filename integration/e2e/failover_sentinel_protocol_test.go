package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func writeTestFile(t *testing.T, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startRealSentinel starts a Redis Sentinel that monitors a master as "locks".
func startRealSentinel(t *testing.T, master string) (addr string) {
	addr = freeAddr(t)
	config := "bind " + strings.Replace(addr, ":", "\nport ", 1) + "\nsentinel monitor locks " + strings.Replace(master, ":", " ", 1) + " 1\n"
	process, err := harness.Start("redis-server", []string{writeTestFile(t, filepath.Join(t.TempDir(), "sentinel.conf"), config), "--sentinel"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	eventually(t, soon, func() error { _, err := harness.Do(addr, "PING"); return err })
	return addr
}

func TestSentinelRepliesMatchRedisSentinel(t *testing.T) {
	master := startRedis(t).Addr()
	reference := startRealSentinel(t, master)
	p := startSentinelProxy(t, nil, "--sentinel-name", "locks", "--announce", master)
	for _, proto := range []string{"2", "3"} {
		want, got := dial(t, reference), dial(t, p.sentinel)
		for _, c := range []*harness.Conn{want, got} {
			awaitReplyWith(t, c, `"sentinel"`, "HELLO", proto)
			awaitReplyWith(t, c, "redis_mode:sentinel", "INFO")
			awaitReplyWith(t, c, "master0:name=locks,status=ok,address="+master+",slaves=0,sentinels=1", "INFO", "sentinel")
		}
		for _, command := range []string{
			"PING", "ROLE", "ROLE x", "AUTH x", "CLIENT SETNAME app", "CLIENT GETNAME", "SENTINEL", "SENTINEL nope",
			"sentinel GET-MASTER-ADDR-BY-NAME locks", "SENTINEL get-master-addr-by-name LOCKS", "SENTINEL get-master-addr-by-name",
			"SENTINEL master other", "SENTINEL masters x", "SENTINEL sentinels locks", "SENTINEL sentinels other",
			"SENTINEL replicas locks", "SENTINEL slaves locks", "SENTINEL slaves other",
			"SUBSCRIBE +switch-master", "PSUBSCRIBE +switch*", "PING", "ROLE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "PING",
		} {
			args := strings.Fields(command)
			expect(t, got, on(t, want, args...), args...)
		}
	}
}

func TestSentinelPortAccess(t *testing.T) {
	file := writeTestFile(t, filepath.Join(t.TempDir(), "password"), "first\n")
	p := startSentinelProxy(t, nil, "--sentinel-user=app", "--sentinel-password-file", file, "--requirepass=clients")
	c := dial(t, p.sentinel)
	for _, step := range [][2]string{
		{"SENTINEL masters", "-NOAUTH"},
		{"SENTINEL heartbeat guess", "-NOAUTH"},
		{"SUBSCRIBE +switch-master", "-NOAUTH"},
		{"AUTH clients", "-WRONGPASS"},
		{"AUTH app first", "+OK"},
		{"SENTINEL masters", `[["name" "mymaster"`},
		{"SENTINEL ckquorum mymaster", "-NOQUORUM"},
		{"SENTINEL heartbeat guess", "-ERR unknown subcommand"},
		{"PUBLISH +switch-master forged", "-ERR unknown command"},
		{"SET lock token NX PX 1000", "-ERR unknown command"},
		{"REDLOCK STATUS", "-ERR unknown command"},
		{"CLIENT LIST", `"id=`},
		{"RESET", "+RESET"},
		{"ROLE", "-NOAUTH"},
	} {
		if got := on(t, c, strings.Fields(step[0])...); !strings.HasPrefix(got, step[1]) {
			t.Errorf("%s: got %s, want %s", step[0], got, step[1])
		}
	}
	writeTestFile(t, file, "second\n")
	p.Signal(syscall.SIGHUP)
	awaitReplyWith(t, c, "+OK", "AUTH", "app", "second")
	if _, err := c.Write([]byte("*2\r\n$4\r\nPING\r\n$100000\r\n")); err != nil {
		t.Fatal(err)
	}
	if got, err := c.Read(); !strings.HasPrefix(got, "-ERR Protocol error") {
		t.Errorf("oversized argument: got %s, %v", got, err)
	}
}

func TestClientModeHints(t *testing.T) {
	backend := startRedis(t).Addr()
	for _, flags := range [][]string{nil, {"--data", backend, "--lock-keys", "lock:*"}} {
		c := dial(t, startProxy(t, nil, flags...).Addr)
		for command, hint := range map[string]string{"SENTINEL masters": "--sentinel-listen", "CLUSTER SLOTS": "--cluster-listen"} {
			args := strings.Fields(command)
			expect(t, c, do(t, backend, args...), args...)
			awaitReplyWith(t, c, hint, "REDLOCK", "FAILURES")
		}
	}
}
