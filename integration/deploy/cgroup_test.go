package deploy

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// smallestMemoryLimit is the smallest memory limit that the manual allows for a proxy.
const smallestMemoryLimit = 512 << 20

// burstMemoryLimit is what the manual asks for under cgroup v2, if thousands of clients send large commands at once.
const burstMemoryLimit = 1 << 30

// The mount points of the memory controller.
const (
	memoryV1Mount = "/sys/fs/cgroup/memory"
	unifiedMount  = "/sys/fs/cgroup" // cgroup v2
)

// memoryCgroup is a cgroup whose memory limit the kernel enforces.
type memoryCgroup struct {
	dir   string
	files memoryFiles
}

// memoryFiles are the names of the memory controller's files in one version of cgroups.
type memoryFiles struct{ limit, peak, events string }

var (
	memoryV1 = memoryFiles{"memory.limit_in_bytes", "memory.max_usage_in_bytes", "memory.oom_control"}
	memoryV2 = memoryFiles{"memory.max", "memory.peak", "memory.events"}
)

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

// newMemoryCgroup creates a cgroup as close to the test's own as possible.
func newMemoryCgroup(t testing.TB, limit int) memoryCgroup {
	t.Helper()
	parent, files := memoryParent(t)
	dir, err := os.MkdirTemp(parent, "proxy-")
	must(t, err)
	t.Cleanup(func() { must(t, os.Remove(dir)) })
	writeFile(t, dir, files.limit, strconv.Itoa(limit))
	return memoryCgroup{dir, files}
}

// memoryParent returns a cgroup whose children have the memory controller. In cgroup v2, such a
// group cannot have processes, unless it is the machine's root.
func memoryParent(t testing.TB) (dir string, files memoryFiles) {
	t.Helper()
	if os.Geteuid() != 0 {
		lacks(t, "root, for a cgroup")
	}
	if own, found := ownCgroup(memoryV1Mount, "memory"); found {
		return own, memoryV1
	}
	own, found := ownCgroup(unifiedMount, "")
	if !found || !listsMemory(t, unifiedMount+"/cgroup.controllers") {
		lacks(t, "a cgroup hierarchy with the memory controller")
	}
	for dir := own; strings.HasPrefix(dir, unifiedMount); dir = filepath.Dir(dir) {
		if listsMemory(t, dir+"/cgroup.subtree_control") {
			return dir, memoryV2
		}
	}
	enableMemoryInContainer(t)
	return unifiedMount, memoryV2
}

func listsMemory(t testing.TB, path string) bool {
	t.Helper()
	return slices.Contains(strings.Fields(readFile(t, path)), "memory")
}

// enableMemoryInContainer gives the memory controller to the children of a container's root group.
// Until the test ends, the container's processes are in a child, as with Docker in Docker.
func enableMemoryInContainer(t testing.TB) {
	t.Helper()
	if _, err := os.Stat(unifiedMount + "/cgroup.type"); err != nil { // only the machine's root lacks it
		lacks(t, "+memory in "+unifiedMount+"/cgroup.subtree_control")
	}
	leaf, err := os.MkdirTemp(unifiedMount, "processes-")
	must(t, err)
	t.Cleanup(func() {
		writeFile(t, unifiedMount, "cgroup.subtree_control", "-memory")
		moveProcesses(t, leaf, unifiedMount)
		must(t, os.Remove(leaf))
	})
	moveProcesses(t, unifiedMount, leaf)
	writeFile(t, unifiedMount, "cgroup.subtree_control", "+memory")
}

func moveProcesses(t testing.TB, from, to string) {
	t.Helper()
	for pid := range strings.FieldsSeq(readFile(t, from+"/cgroup.procs")) {
		if err := os.WriteFile(to+"/cgroup.procs", []byte(pid), 0); !errors.Is(err, syscall.ESRCH) { // it may have ended
			must(t, err)
		}
	}
}

// number returns the number that follows a prefix in one of the cgroup's files.
func (g memoryCgroup) number(t testing.TB, file, prefix string) int {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(g.dir, file))
	must(t, err)
	_, rest, _ := strings.Cut(string(text), prefix)
	line, _, _ := strings.Cut(rest, "\n")
	n, err := strconv.Atoi(line)
	must(t, err)
	return n
}

// peak returns the highest usage, or 0 in cgroup v2 before Linux 5.19, which does not record it.
func (g memoryCgroup) peak(t testing.TB) int {
	if _, err := os.Stat(filepath.Join(g.dir, g.files.peak)); err != nil {
		return 0
	}
	return g.number(t, g.files.peak, "")
}

func (g memoryCgroup) kills(t testing.TB) int { return g.number(t, g.files.events, "oom_kill ") }

// limitedProxy is a proxy under a memory limit. It has three masters for the keys lock:*,
// and a data backend.
type limitedProxy struct {
	*harness.Proxy
	cgroup  memoryCgroup
	masters []string
	data    string
}

func startLimitedProxy(t testing.TB) limitedProxy {
	t.Helper()
	return startProxyUnder(t, smallestMemoryLimit)
}

// startProxyForBursts applies the smallest limit, unless socket buffers count toward it.
func startProxyForBursts(t testing.TB) limitedProxy {
	t.Helper()
	if _, isV1 := ownCgroup(memoryV1Mount, "memory"); isV1 {
		return startLimitedProxy(t)
	}
	return startProxyUnder(t, burstMemoryLimit)
}

func startProxyUnder(t testing.TB, limit int) limitedProxy {
	t.Helper()
	group, servers := newMemoryCgroup(t, limit), startServers(t, 4)
	addr, metrics := "127.0.0.1:"+freePort(t), "127.0.0.1:"+freePort(t)
	p, err := harness.StartProxyAs(addr, metrics, "sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group.dir,
		build(t), "--listen", addr, "--metrics-addr", metrics,
		"--masters", strings.Join(servers[:3], ","), "--data", servers[3], "--lock-keys", "lock:*")
	must(t, err)
	t.Cleanup(p.Kill)
	awaitReply(t, addr, "+OK", "SET", "lock:ready", "x", "PX", "1000")
	return limitedProxy{p, group, servers[:3], servers[3]}
}

// startProxyWithExemptSockets applies the limit only to the proxy's own memory, as cgroup v1 does.
// cgroup v2 has no such setting, so there the limit is lifted once the proxy has derived its budgets,
// and the peak of resident memory is checked when the test ends.
func startProxyWithExemptSockets(t testing.TB) limitedProxy {
	t.Helper()
	if _, isV1 := ownCgroup(memoryV1Mount, "memory"); isV1 {
		return startLimitedProxy(t)
	}
	t.Setenv("GODEBUG", "disablethp=1") // without a limit, partly used huge pages inflate the peak
	p := startLimitedProxy(t)
	writeFile(t, p.cgroup.dir, memoryV2.limit, "max")
	t.Cleanup(func() {
		if _, peak, err := p.Memory(); err != nil || peak > smallestMemoryLimit {
			t.Errorf("got a peak of %d MiB of resident memory (%v), want at most %d", peak/mib, err, smallestMemoryLimit/mib)
		}
	})
	return p
}

// evictions returns how many clients the proxy has disconnected.
func (p limitedProxy) evictions(t testing.TB) float64 {
	t.Helper()
	n, err := p.Metric("redlock_proxy_connections_cut_total")
	must(t, err)
	return n
}
