package deploy

import (
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// A node can have an older image of Redis than the node on which a master last ran. That Redis
// cannot read the newer RDB format, so the rewrite of the startup probe must not use it.
func TestMasterSurvivesARollbackOfRedis(t *testing.T) {
	t.Parallel()
	requireTools(t, "redis-server", "redis-cli")
	newer := os.Getenv("TEST_REDIS8_SERVER")
	if newer == "" {
		lacks(t, "TEST_REDIS8_SERVER")
	}
	volume := t.TempDir()
	master := bootMaster(t, "redis-server", volume)
	proxy := startProxy(t, []string{master.Addr()})
	must(t, proxy.WaitReady(time.Minute))
	wantReply(t, proxy.Addr, "+OK", "SET", "job", "holder", "NX", "EX", "600")
	proxy.Kill() // on Redis 8.4 and later it would write MSETEX, which Redis 7 cannot replay
	must(t, master.Stop())

	must(t, bootMaster(t, newer, volume).Stop())

	proxy = startProxy(t, []string{bootMaster(t, "redis-server", volume).Addr()})
	must(t, proxy.WaitReady(time.Minute))
	wantReply(t, proxy.Addr, "$-1", "SET", "job", "rival", "NX", "EX", "600")
	wantReply(t, proxy.Addr, `"holder"`, "GET", "job")
}

// bootMaster starts a server with the manifests' settings, and waits for the rewrite that their startup probe begins.
func bootMaster(t *testing.T, program, volume string) *harness.Redis {
	t.Helper()
	config := writeFile(t, t.TempDir(), "redis.conf", of[*corev1.ConfigMap](t, manifests(t), "redlock-redis").Data["redis.conf"])
	master, err := harness.StartRedisProgram(program, nil, volume, "--include", config)
	must(t, err)
	t.Cleanup(func() { master.Kill() })
	if reply, err := runProbe(master, masterContainer(t).StartupProbe.Exec.Command); err != nil {
		t.Fatalf("the startup probe failed: %v: %s", err, reply)
	}
	conn, err := master.Dial()
	must(t, err)
	defer func() { _ = conn.Close() }()
	must(t, harness.Eventually(30*time.Second, func() error { return checkAOFRewritten(conn) }))
	return master
}

func wantReply(t *testing.T, addr, want string, command ...string) {
	t.Helper()
	if got, err := harness.Do(addr, command...); err != nil || got != want {
		t.Fatalf("%s: got %s, %v; want %s", strings.Join(command, " "), got, err, want)
	}
}

func TestChartWarnsAboutASmallVolume(t *testing.T) {
	tier.Set(t, tier.Variants)
	const large = "resources: {limits: {memory: 2Gi}}, "
	for _, masters := range []string{
		"storage: {size: 1279Mi}",
		large + "extraArgs: [--maxmemory, 1gb]",
		large + "extraArgs: [--maxmemory, 1gb], storage: {size: 5G}",
		large + "extraArgs: [--maxmemory, 1gb, --aof-use-rdb-preamble, 'yes', --aof-use-rdb-preamble, 'no']",
		"resources: {limits: null}, extraArgs: [--maxmemory 1GB]",
	} {
		checkWarnings(t, "masters: {"+masters+"}", "masters.storage.size")
	}
	for _, masters := range []string{
		"",
		"storage: {size: 1280Mi}",
		"storage: {size: 1Gi}, resources: {limits: {memory: 256Mi}}",
		"storage: {size: 1Gi}, extraArgs: [--maxmemory, 128mb]",
		large + "extraArgs: [--maxmemory, 1gb], storage: {size: 5Gi}", // the example in values.yaml
		large + "extraArgs: [--maxmemory, 1gb, --aof-use-rdb-preamble, 'yes']",
		"external: [a, b, c], usePassword: false, storage: {size: 1Mi}",
	} {
		checkWarnings(t, "masters: {"+masters+"}")
	}
}
