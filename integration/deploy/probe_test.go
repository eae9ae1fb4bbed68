package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func masterContainer(t *testing.T) corev1.Container {
	t.Helper()
	return of[*appsv1.StatefulSet](t, manifests(t), "redlock-redis").Spec.Template.Spec.Containers[0]
}

func runProbe(master *harness.Redis, command []string) (reply string, err error) {
	out, err := exec.Command(command[0], slices.Concat([]string{"-p", fmt.Sprint(master.Port)}, command[1:])...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// probed runs the masters' readiness probe. If late is set, the wait for a proxy is over.
func probed(t *testing.T, master *harness.Redis, late bool) (ready bool, reply string) {
	t.Helper()
	command := masterContainer(t).ReadinessProbe.Exec.Command
	if late {
		command[len(command)-1] = "0"
	}
	reply, err := runProbe(master, command)
	if err != nil && !strings.HasPrefix(reply, "UNREADY") {
		t.Fatalf("the probe failed: %v: %s", err, reply)
	}
	return err == nil, reply
}

func awaitProbe(t *testing.T, master *harness.Redis, want string) {
	t.Helper()
	must(t, harness.Eventually(30*time.Second, func() error {
		if _, got := probed(t, master, false); !regexp.MustCompile(want).MatchString(got) {
			return fmt.Errorf("the probe of %s: got %q, want %q", master.Addr(), got, want)
		}
		return nil
	}))
}

func startMasters(t *testing.T, n int) (masters []*harness.Redis, addresses []string) {
	t.Helper()
	requireTools(t, "redis-server", "redis-cli")
	for range n {
		m, err := harness.StartRedis(t.TempDir(), "--appendonly", "yes")
		must(t, err)
		t.Cleanup(func() { m.Kill() })
		masters, addresses = append(masters, m), append(addresses, m.Addr())
	}
	return masters, addresses
}

func startProxy(t *testing.T, masters []string) *harness.Proxy {
	t.Helper()
	p, err := harness.StartProxy(build(t), masters, "--quorum-name", "shop")
	must(t, err)
	t.Cleanup(p.Kill)
	return p
}

func TestProbeFollowsTheProxies(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	masters, addresses := startMasters(t, 4)
	check := func(what string, master int, late, want bool) {
		t.Helper()
		if got, reply := probed(t, masters[master], late); got != want {
			t.Errorf("%s: got ready %v (%s), want %v", what, got, reply, want)
		}
	}
	check("before a proxy has connected", 0, false, false)
	check("a minute without a proxy", 0, true, true)

	proxy := startProxy(t, addresses[:3])
	for _, m := range masters[:3] {
		awaitProbe(t, m, "^ready")
	}
	proxy.Kill()
	masters[1].Kill()
	must(t, masters[2].Restart())
	check("restarted with the mark of its last incarnation", 2, false, false)

	proxy = startProxy(t, addresses)
	awaitProbe(t, masters[2], "REDLOCK STATUS")
	check("not compared after a minute", 2, true, false)
	check("untouched", 0, false, true)
	check("not a member", 3, false, true)

	must(t, masters[1].Start())
	for _, m := range masters[:3] {
		awaitProbe(t, m, "^ready")
	}
	if reply, err := harness.Do(proxy.Addr, "REDLOCK", "MASTERS", "REPLACE", addresses[0], addresses[3]); err != nil || reply[0] == '-' {
		t.Fatalf("replace a master: %s, %v", reply, err)
	}
	must(t, masters[0].Restart())
	awaitProbe(t, masters[0], "^ready") // it was removed, and has kept its keys
	awaitProbe(t, masters[3], "^ready")
}

func TestMasterThatRejectsWritesIsUnready(t *testing.T) {
	t.Parallel()
	masters, addresses := startMasters(t, 3)
	startProxy(t, addresses)
	run := func(command ...string) string {
		reply, err := harness.Do(addresses[0], command...)
		must(t, err)
		return reply
	}
	for _, m := range masters {
		awaitProbe(t, m, "^ready")
	}
	dir := regexp.MustCompile(`/[^"]+`).FindString(run("CONFIG", "GET", "dir"))
	must(t, os.Mkdir(filepath.Join(dir, "dump.rdb"), 0o700))
	run("BGSAVE") // fails, which matters once snapshots are enabled
	for code, setting := range map[string][3]string{
		"MISCONF":    {"save", "3600 1", ""},
		"NOREPLICAS": {"min-replicas-to-write", "1", "0"},
		"OOM":        {"maxmemory", "1", "0"},
	} {
		run("CONFIG", "SET", setting[0], setting[1])
		awaitProbe(t, masters[0], "^UNREADY "+code)
		if ready, reply := probed(t, masters[1], false); !ready {
			t.Errorf("%s: a healthy master is unready: %s", code, reply)
		}
		run("CONFIG", "SET", setting[0], setting[2])
		awaitProbe(t, masters[0], "^ready")
	}
}

// A start after a torn write leaves an open MULTI in the AOF, on which every later start fails.
func TestStartupProbeRemovesATornWrite(t *testing.T) {
	t.Parallel()
	requireTools(t, "redis-server", "redis-cli")
	dir := t.TempDir()
	master, err := harness.StartRedis(dir, "--appendonly", "yes")
	must(t, err)
	t.Cleanup(func() { master.Kill() })
	master.Kill()
	files, err := filepath.Glob(filepath.Join(dir, "appendonlydir", "*.incr.aof"))
	if err != nil || len(files) != 1 {
		t.Fatalf("got the AOF files %v, %v; want one", files, err)
	}
	must(t, os.WriteFile(files[0], []byte("*1\r\n$5\r\nMULTI\r\n*2\r\n$3\r\nDEL\r\n$1\r\na\r\n*2\r\n$3\r\nDE"), 0o600))
	must(t, master.Start())

	if reply, err := runProbe(master, masterContainer(t).StartupProbe.Exec.Command); err != nil {
		t.Fatalf("the startup probe failed: %v: %s", err, reply)
	}
	conn, err := master.Dial()
	must(t, err)
	defer func() { _ = conn.Close() }()
	must(t, harness.Eventually(30*time.Second, func() error { return checkAOFRewritten(conn) }))
	_, err = conn.Do("EVAL", "redis.call('SET', 'a', 1) redis.call('SET', 'b', 1)", "0")
	must(t, err)
	must(t, master.Restart())
	if stats, err := harness.Do(master.Addr(), "INFO", "stats"); err != nil || !strings.Contains(stats, "unexpected_error_replies:0") {
		t.Errorf("the next start could not replay the AOF: %v\n%s", err, master.Log())
	}
}

// BGREWRITEAOF waits for several fsyncs. On a slow disk, they outlast Kubernetes' default timeout of 1 s.
func TestStartupProbeAllowsForASlowDisk(t *testing.T) {
	if got := masterContainer(t).StartupProbe.TimeoutSeconds; got < 5 {
		t.Errorf("got timeoutSeconds %d, want at least 5", got)
	}
}

// checkAOFRewritten fails unless a master has rewritten its AOF since it started.
func checkAOFRewritten(master *harness.Conn) error {
	info, err := master.Do("INFO", "persistence")
	if err != nil {
		return err
	}
	began := !strings.Contains(info, "aof_rewrites:0")
	succeeded := strings.Contains(info, "aof_rewrite_in_progress:0") && strings.Contains(info, "aof_last_bgrewrite_status:ok")
	if !began || !succeeded {
		return fmt.Errorf("the AOF has not been rewritten: %s", info)
	}
	return nil
}
