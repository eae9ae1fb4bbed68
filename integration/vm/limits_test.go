package vm

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	cgroupMount = "/sys/fs/cgroup"
	mib         = 1 << 20
)

// limits are what a proxy derives from its cgroup.
type limits struct {
	buffers, heap int    // --maxmemory-clients and GOMEMLIMIT, in MiB
	threads       int    // GOMAXPROCS
	watched       string // the group whose socket buffers it checks
}

// TestLimitsAreDetected starts a proxy in the group pod/app of a machine with four processors.
func TestLimitsAreDetected(t *testing.T) {
	tier.Set(t, tier.VM)
	if !inGuest() {
		self, err := os.Executable()
		must(t, err)
		guestTest{binary: self, name: t.Name(), options: []string{"-m", "1G", "-smp", "4"}}.run(t)
		return
	}
	const halfACPU = "50000 100000" // Go uses at least two threads
	unlimited := limits{buffers: 512, heap: 1280, threads: 4}
	for _, test := range []struct {
		name      string
		settings  map[string]string
		namespace bool
		want      limits
	}{
		{name: "no limit", want: unlimited},
		{name: "memory.high alone", settings: map[string]string{"pod/app/memory.high": "512M"}, want: unlimited},
		{
			name:     "own group",
			settings: map[string]string{"pod/app/memory.max": "512M", "pod/app/cpu.max": halfACPU},
			want:     limits{256, 384, 2, "pod/app"},
		},
		{
			name:     "parent group", // Go reads only the CPU limit of a process's own group
			settings: map[string]string{"pod/memory.max": "512M", "pod/cpu.max": halfACPU},
			want:     limits{256, 384, 4, "pod"},
		},
		{
			name:     "both groups",
			settings: map[string]string{"pod/memory.max": "640M", "pod/app/memory.max": "512M", "pod/app/cpu.max": "250000 100000"},
			want:     limits{256, 384, 3, "pod/app"},
		},
		{
			name:      "cgroup namespace",
			settings:  map[string]string{"pod/app/memory.max": "512M", "pod/app/cpu.max": halfACPU},
			namespace: true,
			want:      limits{256, 384, 2, "pod/app"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			createPod(t, test.settings)
			if got := limitsOf(t, startInPod(t, test.namespace)); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

// createPod creates the groups pod and pod/app, and writes some of their files.
func createPod(t *testing.T, settings map[string]string) {
	t.Helper()
	for _, group := range []string{"pod", "pod/app"} {
		dir := filepath.Join(cgroupMount, group)
		must(t, os.Mkdir(dir, 0o755))
		t.Cleanup(func() { must(t, os.Remove(dir)) })
	}
	must(t, os.WriteFile(cgroupMount+"/pod/cgroup.subtree_control", []byte("+memory +cpu"), 0))
	for file, value := range settings {
		must(t, os.WriteFile(filepath.Join(cgroupMount, file), []byte(value), 0))
	}
}

func startInPod(t *testing.T, namespace bool) *harness.Proxy {
	t.Helper()
	addr, metrics := freeAddr(t), freeAddr(t)
	command := []string{proxyBinary(t), "--listen", addr, "--metrics-addr", metrics}
	if namespace {
		command = slices.Concat([]string{"sh", "-c", enterNamespace, "sh"}, command)
	}
	p, err := harness.StartProxyAs(addr, metrics, "sh", slices.Concat([]string{"-c", enterCgroup, cgroupMount + "/pod/app"}, command)...)
	must(t, err)
	t.Cleanup(p.Kill)
	return p
}

func freeAddr(t *testing.T) string {
	t.Helper()
	port, err := harness.FreePort()
	must(t, err)
	return harness.LocalAddr(port)
}

func limitsOf(t *testing.T, p *harness.Proxy) limits {
	t.Helper()
	setting, err := harness.Do(p.Addr, "CONFIG", "GET", "maxmemory-clients")
	must(t, err)
	var buffers int
	_, err = fmt.Sscanf(setting, `["maxmemory-clients" "%d"]`, &buffers)
	must(t, err)
	heap, err := p.Metric("go_gc_gomemlimit_bytes")
	must(t, err)
	threads, err := p.Metric("go_sched_gomaxprocs_threads")
	must(t, err)
	return limits{buffers / mib, int(heap) / mib, int(threads), watchedGroups(t, p)}
}

// watchedGroups lists the groups whose memory.stat the proxy has open. It compares the files,
// because their paths differ in a cgroup namespace.
func watchedGroups(t *testing.T, p *harness.Proxy) string {
	t.Helper()
	descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.PID()))
	must(t, err)
	var watched []string
	for _, group := range []string{"pod", "pod/app"} {
		stat, err := os.Stat(filepath.Join(cgroupMount, group, "memory.stat"))
		must(t, err)
		for _, descriptor := range descriptors {
			if open, err := os.Stat(descriptor); err == nil && os.SameFile(open, stat) { // a connection may have ended
				watched = append(watched, group)
			}
		}
	}
	return strings.Join(watched, " ")
}
