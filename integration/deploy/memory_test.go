package deploy

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// startWithMemoryLimit runs the proxy in a chroot whose cgroup files report a
// memory limit. The kernel does not enforce it.
func startWithMemoryLimit(t testing.TB, limit string, flags ...string) *harness.Proxy {
	t.Helper()
	requireChroot(t)
	root := t.TempDir()
	runIn(t, ".", "cp", build(t), root+"/proxy")
	writeFile(t, root, "proc/self/cgroup", "0::/\n")
	writeFile(t, root, "proc/self/mountinfo", "2 1 0:2 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")
	writeFile(t, root, "sys/fs/cgroup/memory.max", limit+"\n")
	addr, metrics := "127.0.0.1:"+freePort(t), "127.0.0.1:"+freePort(t)
	p, err := harness.StartProxyAs(addr, metrics, "chroot", append([]string{root, "/proxy", "--listen", addr, "--metrics-addr", metrics}, flags...)...)
	must(t, err)
	t.Cleanup(p.Kill)
	return p
}

func TestMemoryDefaultsFollowTheCgroupLimit(t *testing.T) {
	for _, test := range []struct {
		limit, flags, gomemlimit string
		buffers, heap            int // MiB
	}{
		{limit: "max", buffers: 512, heap: 1280},
		{limit: fmt.Sprint(8 << 30), buffers: 512, heap: 1280},
		{limit: fmt.Sprint(512 << 20), buffers: 256, heap: 384},
		{limit: fmt.Sprint(512 << 20), flags: "--maxmemory-clients 0", buffers: 0, heap: 384},
		{limit: fmt.Sprint(512 << 20), flags: "--maxmemory-clients 400mb", gomemlimit: "500MiB", buffers: 400, heap: 500},
	} {
		t.Setenv("GOMEMLIMIT", test.gomemlimit)
		p := startWithMemoryLimit(t, test.limit, strings.Fields(test.flags)...)
		buffers, err := harness.Do(p.Addr, "CONFIG", "GET", "maxmemory-clients")
		must(t, err)
		heap, err := p.Metric("go_gc_gomemlimit_bytes")
		must(t, err)
		if !strings.Contains(buffers, fmt.Sprintf(`"%d"`, test.buffers<<20)) || heap != float64(test.heap<<20) {
			t.Errorf("%+v: got %s and a heap limit of %v MiB", test, buffers, heap/(1<<20))
		}
	}
}

// BenchmarkMemoryUnderLimit reports peak memory as a share of the smallest limit, which the
// kernel enforces. In one iteration, every client writes a 1 MiB value through --data.
func BenchmarkMemoryUnderLimit(b *testing.B) {
	for _, clients := range []int{100, 1000} {
		b.Run(fmt.Sprint("clients=", clients), func(b *testing.B) {
			p := startLimitedProxy(b)
			command := harness.Command("SET", "cache", strings.Repeat("x", 1<<20))
			var writers sync.WaitGroup
			var failed atomic.Int64
			b.ResetTimer()
			for range clients {
				writers.Go(func() {
					if err := repeatWrite(p.Addr, command, b.N); err != nil && failed.Add(1) == 1 {
						b.Log("first failure:", err)
					}
				})
			}
			writers.Wait()
			if p.cgroup.kills(b) > 0 {
				b.Fatal("the kernel has killed the proxy")
			}
			b.ReportMetric(float64(p.cgroup.peak(b))/smallestMemoryLimit, "peak/limit")
			b.ReportMetric(p.evictions(b), "evicted-clients")
			b.ReportMetric(float64(failed.Load()), "failed-clients")
		})
	}
}

func repeatWrite(addr string, command []byte, times int) error {
	c, err := harness.Dial(addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	for range times {
		if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			return err
		}
		if _, err := c.Write(command); err != nil {
			return err
		}
		if reply, err := c.Read(); err != nil || reply != "+OK" {
			return fmt.Errorf("SET: got %s, %v", reply, err)
		}
	}
	return nil
}
