package e2e

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// awaitBackendLost waits until a proxy has noticed, on every connection, that its data backend was
// killed. A command that it sends before then has an unknown outcome, so its client is disconnected.
func awaitBackendLost(t *testing.T, p *harness.Proxy, backend *harness.Redis) {
	t.Helper()
	awaitBackendDown(t, p)
	eventually(t, soon, func() error {
		if n := connectionsTo(p.PID(), netip.MustParseAddrPort(backend.Addr()).Port()); n > 0 {
			return fmt.Errorf("the proxy still has %d connections to the killed backend", n)
		}
		return nil
	})
}

// connectionsTo counts a process's IPv4 connections to a port. It returns 0 on systems without /proc.
func connectionsTo(pid int, port uint16) (n int) {
	const remoteColumn, inodeColumn = 2, 9
	open := map[string]bool{}
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	for _, descriptor := range descriptors {
		if target, err := os.Readlink(descriptor); err == nil {
			open[target] = true
		}
	}
	table, _ := os.ReadFile("/proc/net/tcp")
	remotePort := fmt.Sprintf(":%04X", port)
	for line := range strings.Lines(string(table)) {
		if row := strings.Fields(line); strings.HasSuffix(row[remoteColumn], remotePort) && open["socket:["+row[inodeColumn]+"]"] {
			n++
		}
	}
	return n
}
