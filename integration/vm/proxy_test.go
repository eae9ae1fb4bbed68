package vm

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// The guest's addresses in QEMU's private network.
const (
	guestIP          = "10.0.2.15"
	guestPort        = 6380
	guestMetricsPort = 9100
	// guestMaster is formatted with the master's index.
	guestMaster = "10.0.2.10%d:6379"
)

// guestProxy is a proxy on a machine of its own. Its Process is QEMU.
type guestProxy struct {
	*harness.Proxy
	machine *monitor
}

// bootProxy starts a proxy for masters on the host, and waits until all of them vote.
func bootProxy(t *testing.T, masters []*harness.Redis, flags ...string) guestProxy {
	t.Helper()
	network := fmt.Sprintf("user,id=lan,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:0-:%d,hostfwd=tcp:127.0.0.1:0-:%d", guestPort, guestMetricsPort)
	var addrs []string
	for i, master := range masters {
		addrs = append(addrs, fmt.Sprintf(guestMaster, i))
		network += fmt.Sprintf(",guestfwd=tcp:%s-cmd:%s nc 127.0.0.1 %d", addrs[i], findTool(t, "busybox"), master.Port)
	}
	socket := filepath.Join(t.TempDir(), "qmp")
	qemu := boot(t, machine{
		command: fmt.Sprintf(`for module in /modules/*; do insmod "$module"; done
			ip address add %[1]s/24 dev eth0
			ip link set eth0 up
			redlock-proxy --listen %[1]s:%[2]d --metrics-addr %[1]s:%[3]d --protected-mode=no --masters %[4]s %[5]s`,
			guestIP, guestPort, guestMetricsPort, strings.Join(addrs, ","), "'"+strings.Join(flags, "' '")+"'"),
		programs: map[string]string{"redlock-proxy": proxyBinary(t)},
		options: []string{
			"-m", "512M", "-qmp", "unix:" + socket + ",server=on,wait=off",
			"-netdev", network, "-device", "virtio-net-pci,netdev=lan,romfile=",
		},
	})
	m := dialMonitor(t, socket)
	p := &harness.Proxy{Process: qemu, Addr: m.forwardedAddr(t, guestPort), Metrics: m.forwardedAddr(t, guestMetricsPort)}
	awaitConsole(t, qemu, "Locks work")
	awaitVotes(t, p, len(masters))
	return guestProxy{p, m}
}

func awaitConsole(t *testing.T, qemu *harness.Process, text string) {
	t.Helper()
	must(t, harness.Eventually(guestTimeout, func() error {
		switch {
		case strings.Contains(qemu.Log(), text):
			return nil
		case !qemu.Alive():
			return harness.ErrEnded
		}
		return fmt.Errorf("the guest's console lacks %q", text)
	}))
}

func awaitVotes(t *testing.T, p *harness.Proxy, want int) {
	t.Helper()
	must(t, harness.Poll(2*time.Minute, time.Second, func() error {
		if got, err := p.Metric("redlock_proxy_master_votes"); err != nil || int(got) != want {
			return fmt.Errorf("got %v votes (%v), want %d", got, err, want)
		}
		return nil
	}))
}

// startMasters starts three masters on the host.
func startMasters(t *testing.T) (masters []*harness.Redis, addrs []string) {
	t.Helper()
	findTool(t, "redis-server")
	for range 3 {
		master, err := harness.StartRedis(t.TempDir())
		must(t, err)
		t.Cleanup(master.Kill)
		masters, addrs = append(masters, master), append(addrs, master.Addr())
	}
	return masters, addrs
}
