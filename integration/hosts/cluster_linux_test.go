package hosts

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// fsyncLatency is that of an ordinary network disk.
const fsyncLatency = 2 * time.Millisecond

// cluster is three masters and their proxies. The masters' disks share their settings.
type cluster struct {
	disk    *harness.VolatileDisk
	masters []*master
	proxies []*proxy
}

// proxy keeps its address across restarts.
type proxy struct{ *harness.Proxy }

// startCluster starts three masters and two native proxies, and waits until all masters vote.
func startCluster(t *testing.T, server string, serverArgs ...string) *cluster {
	t.Helper()
	c := startMasters(t, server, serverArgs...)
	c.addProxy(t, binary)
	c.addProxy(t, binary)
	return c
}

// startMasters returns a cluster without proxies.
func startMasters(t *testing.T, server string, serverArgs ...string) *cluster {
	t.Helper()
	disk, err := harness.NewVolatileDisk(t.TempDir())
	must(t, err)
	must(t, disk.SetLatency(fsyncLatency))
	c := &cluster{disk: disk}
	for range 3 {
		c.masters = append(c.masters, startMaster(t, server, disk, serverArgs...))
	}
	return c
}

// addProxy starts a proxy and waits until all masters vote for it.
func (c *cluster) addProxy(t *testing.T, program string) *proxy {
	t.Helper()
	var addrs []string
	for _, m := range c.masters {
		addrs = append(addrs, m.Addr())
	}
	started, err := harness.StartProxy(program, addrs, "--consensus-keys", consensusPrefix+"*")
	must(t, err)
	p := &proxy{started}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("proxy %s:\n%s", p.Addr, p.Log())
		}
	})
	c.proxies = append(c.proxies, p)
	awaitVotes(t, len(c.masters), p)
	return p
}

// boot starts the proxy again.
func (p *proxy) boot(t *testing.T) {
	t.Helper()
	again, err := p.Again()
	must(t, err)
	p.Proxy = again
}

func (p *proxy) status(t *testing.T) string {
	t.Helper()
	return do(t, p.Addr, "REDLOCK", "STATUS")
}

// votes returns the number of masters that vote.
func (p *proxy) votes(t *testing.T) int {
	t.Helper()
	votes, err := p.Metric("redlock_proxy_master_votes")
	must(t, err)
	return int(votes)
}

// hasMetric reports whether the name and labels of some series start with prefix.
func (p *proxy) hasMetric(t *testing.T, prefix string) bool {
	t.Helper()
	_, page, err := p.Get("/metrics")
	must(t, err)
	return strings.Contains(page, "\nredlock_proxy_"+prefix)
}

func (p *proxy) inDelayedRestart(t *testing.T) bool {
	t.Helper()
	return p.hasMetric(t, "master_votes_again_timestamp_seconds")
}

// await waits for a condition, and shows the proxy's status if it does not come true.
func (p *proxy) await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	await(t, what, func() error {
		if condition() {
			return nil
		}
		return fmt.Errorf("proxy %s: %s", p.Addr, p.status(t))
	})
}

func awaitVotes(t *testing.T, want int, proxies ...*proxy) {
	t.Helper()
	for _, p := range proxies {
		p.await(t, fmt.Sprint(want, " votes"), func() bool { return p.votes(t) == want })
	}
}

// awaitOKToStop waits for the signal that the manual requires before a master is stopped.
func awaitOKToStop(t *testing.T, proxies ...*proxy) {
	t.Helper()
	for _, p := range proxies {
		p.await(t, "OK to stop", func() bool {
			return strings.Contains(do(t, p.Addr, "INFO", "redlock"), `ok_to_stop:1\r`)
		})
	}
}

// restartEmpty starts a stopped master without its AOF, and waits until the proxies have resynchronized it.
func (c *cluster) restartEmpty(t *testing.T, m *master, proxies ...*proxy) {
	t.Helper()
	awaitVotes(t, len(c.masters)-1, proxies...)
	must(t, os.RemoveAll(m.aofDir))
	m.boot(t)
	awaitVotes(t, len(c.masters), proxies...)
}
