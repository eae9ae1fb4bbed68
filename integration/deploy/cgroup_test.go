package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// chartMemoryLimit is the proxy's memory limit in the Helm chart.
const chartMemoryLimit = 512 << 20

// memoryCgroup is the directory of a cgroup (v1) whose memory limit the kernel enforces.
type memoryCgroup string

// ownCgroup returns the directory of this process's cgroup in the hierarchy that is mounted at a path.
// controller names a hierarchy of cgroup v1, and is empty for v2.
func ownCgroup(mount, controller string) (dir string, found bool) {
	membership, _ := os.ReadFile("/proc/self/cgroup") // other systems have none
	own := regexp.MustCompile(`(?m)^\d+:` + controller + `:(.*)$`).FindSubmatch(membership)
	if _, err := os.Stat(mount + "/cgroup.procs"); err != nil || own == nil {
		return "", false
	}
	return filepath.Join(mount, string(own[1])), true
}

// newMemoryCgroup creates a child of the test's own cgroup.
func newMemoryCgroup(t testing.TB, limit int) memoryCgroup {
	t.Helper()
	parent, found := ownCgroup("/sys/fs/cgroup/memory", "memory")
	if !found || os.Geteuid() != 0 {
		lacks(t, "root and the memory controller of cgroup v1")
	}
	dir, err := os.MkdirTemp(parent, "proxy-")
	must(t, err)
	t.Cleanup(func() { must(t, os.Remove(dir)) })
	writeFile(t, dir, "memory.limit_in_bytes", strconv.Itoa(limit))
	return memoryCgroup(dir)
}

// number returns the number that follows a prefix in one of the cgroup's files.
func (g memoryCgroup) number(t testing.TB, file, prefix string) int {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(string(g), file))
	must(t, err)
	_, rest, _ := strings.Cut(string(text), prefix)
	line, _, _ := strings.Cut(rest, "\n")
	n, err := strconv.Atoi(line)
	must(t, err)
	return n
}

func (g memoryCgroup) peak(t testing.TB) int { return g.number(t, "memory.max_usage_in_bytes", "") }

func (g memoryCgroup) kills(t testing.TB) int { return g.number(t, "memory.oom_control", "oom_kill ") }

// limitedProxy is a proxy under the chart's memory limit. It has three masters for the keys lock:*,
// and a data backend.
type limitedProxy struct {
	*harness.Proxy
	cgroup  memoryCgroup
	masters []string
	data    string
}

func startLimitedProxy(t testing.TB) limitedProxy {
	t.Helper()
	group, servers := newMemoryCgroup(t, chartMemoryLimit), startServers(t, 4)
	addr, metrics := "127.0.0.1:"+freePort(t), "127.0.0.1:"+freePort(t)
	p, err := harness.StartProxyAs(addr, metrics, "sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, string(group),
		build(t), "--listen", addr, "--metrics-addr", metrics,
		"--masters", strings.Join(servers[:3], ","), "--data", servers[3], "--lock-keys", "lock:*")
	must(t, err)
	t.Cleanup(p.Kill)
	awaitReply(t, addr, "+OK", "SET", "lock:ready", "x", "PX", "1000")
	return limitedProxy{p, group, servers[:3], servers[3]}
}

// evictions returns how many clients the proxy has disconnected.
func (p limitedProxy) evictions(t testing.TB) float64 {
	t.Helper()
	n, err := p.Metric("redlock_proxy_connections_cut_total")
	must(t, err)
	return n
}
