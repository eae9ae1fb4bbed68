package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// frontendStopped is what a process logs when it stops accepting connections.
const frontendStopped = "Proxy redis stopped"

// haproxyWorkers returns the process IDs of the master's children.
func haproxyWorkers(t *testing.T, master *harness.Process) []string {
	t.Helper()
	// The kernel may lack /proc/PID/task/PID/children.
	files, err := filepath.Glob("/proc/[0-9]*/status")
	noError(t, err)
	var workers []string
	for _, file := range files {
		status, _ := os.ReadFile(file) // the process may have ended
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", master.PID())) {
			workers = append(workers, filepath.Base(filepath.Dir(file)))
		}
	}
	return workers
}

// reloadHAProxy returns when the old worker has stopped accepting connections.
func reloadHAProxy(t *testing.T, master *harness.Process) {
	t.Helper()
	before := strings.Count(master.Log(), frontendStopped)
	signalReload(t, master)
	eventually(t, soon, func() error {
		return errorUnless(strings.Count(master.Log(), frontendStopped) > before, "HAProxy has not reloaded:\n"+master.Log())
	})
}

// signalReload sends SIGUSR2 once the master handles it. A master that is still loading ignores it.
func signalReload(t *testing.T, master *harness.Process) {
	t.Helper()
	eventually(t, soon, func() error {
		_, mask, _ := strings.Cut(read(t, fmt.Sprintf("/proc/%d/status", master.PID())), "\nSigCgt:")
		var caught uint64
		if _, err := fmt.Sscanf(mask, "%x", &caught); err != nil {
			return err
		}
		return errorUnless(caught&(1<<(syscall.SIGUSR2-1)) != 0, "HAProxy is still loading:\n"+master.Log())
	})
	master.Signal(syscall.SIGUSR2)
}

func (s *balancedSite) reload(t *testing.T) {
	t.Helper()
	s.oldLog = len(s.haproxy.Log())
	reloadHAProxy(t, s.haproxy)
}

// HAProxy's old process keeps its connections after a reload, but runs no health checks.
func TestHAProxyFailsOverAfterAReload(t *testing.T) {
	t.Parallel()
	s := startBalancedSite(t)
	holder := dial(t, s.addr)
	expect(t, holder, "+OK", acquire("held", "mine", lockTTL)...)
	s.reload(t)
	expect(t, holder, `"mine"`, "GET", "held")
	s.cutOff(t, 0)
	awaitDisconnect(t, holder)
	s.expectActive(t, s.proxies[1])
	expect(t, dial(t, s.addr), ":1", release("held", "mine")...)
}

func TestHAProxyOldProcessesFollowTheNewOne(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before connections close
	for name, check := range map[string]func(*testing.T, *balancedSite){
		"a hang after two reloads":        checkHangClosesConnectionsOfOldProcesses,
		"one proxy recovers":              checkOldClientsJoinRecoveredProxy,
		"a common outage":                 checkReloadsCloseNothing,
		"a reload during a common outage": checkReloadInOutageClosesNothing,
		"a reload during a stall":         checkReloadInStallClosesNothing,
		"a drain":                         checkOldProcessDeliversRepliesOfADrain,
	} {
		t.Run(name, func(t *testing.T) {
			check(t, startBalancedSite(t, "--data", startRedis(t).Addr(), "--lock-keys", "held", "--drain-time", haproxyDrainTime.String()))
		})
	}
}

// dialBeforeReloads returns one connection of each old process.
func (s *balancedSite) dialBeforeReloads(t *testing.T, reloads int) (conns []*harness.Conn) {
	t.Helper()
	for range reloads {
		c := dial(t, s.addr)
		expect(t, c, "+PONG", "PING")
		conns = append(conns, c)
		s.reload(t)
		s.awaitFirstChecks(t)
	}
	return conns
}

// expectToStayOpen outlasts the time in which an old process would close the connection.
func expectToStayOpen(t *testing.T, c *harness.Conn) {
	t.Helper()
	expect(t, c, "*-1", "BLPOP", "jobs", "7")
}

func checkHangClosesConnectionsOfOldProcesses(t *testing.T, s *balancedSite) {
	conns := s.dialBeforeReloads(t, 2)
	noError(t, s.proxies[0].Suspend())
	s.awaitLog(t, "Server locks/proxy-1 is DOWN")
	standby := dial(t, s.addr)
	expect(t, standby, "+OK", acquire("held", "mine", lockTTL)...)
	s.reload(t)
	for _, c := range conns {
		awaitDisconnect(t, c)
	}
	expect(t, standby, "*-1", "BLPOP", "jobs", "2") // its process has read the same states
	expect(t, standby, ":1", release("held", "mine")...)
}

func checkOldClientsJoinRecoveredProxy(t *testing.T, s *balancedSite) {
	s.cutOff(t, 0, 1, 2)
	during := s.dialWithoutQuorum(t)
	s.reload(t)
	s.reconnect(t, 1)
	awaitDisconnect(t, during)
	s.expectActive(t, s.proxies[1])
}

func checkReloadsCloseNothing(t *testing.T, s *balancedSite) {
	conns := s.dialBeforeReloads(t, 2)
	expectToStayOpen(t, conns[0])
	s.cutOff(t, 0, 1, 2)
	expectToStayOpen(t, conns[0])
	for _, c := range conns {
		expect(t, c, "+OK", "SET", "cached", "value")
		noError(t, c.Close())
	}
	eventually(t, soon, func() error {
		workers := haproxyWorkers(t, s.haproxy)
		return errorUnless(len(workers) == 1, fmt.Sprint("old processes have outlived their clients: ", workers))
	})
}

// The new process starts with the belief that every proxy has a quorum, so its first checks fail.
func checkReloadInOutageClosesNothing(t *testing.T, s *balancedSite) {
	before := dial(t, s.addr)
	expect(t, before, "+PONG", "PING")
	s.cutOff(t, 0, 1, 2)
	during := s.dialWithoutQuorum(t)
	s.reload(t)
	expectToStayOpen(t, before)
	expect(t, during, `"value"`, "GET", "cached")
}

func checkReloadInStallClosesNothing(t *testing.T, s *balancedSite) {
	c := dial(t, s.addr)
	expect(t, c, "+PONG", "PING")
	noError(t, s.proxies[0].Suspend())
	time.AfterFunc(warmReadTimeout, s.proxies[0].Thaw)
	s.reload(t)
	expect(t, c, "+PONG", "PING")
	expectToStayOpen(t, c)
}

func checkOldProcessDeliversRepliesOfADrain(t *testing.T, s *balancedSite) {
	waiter := s.dialBeforeReloads(t, 1)[0]
	expect(t, waiter, "+OK", acquire("held", "mine", lockTTL)...)
	expectToStayOpen(t, waiter)
	s.proxies[0].Signal(syscall.SIGTERM)
	expect(t, waiter, "$-1", "REDLOCK", "LOCK", "held", "rival", lockTTL, "WAIT", "3000")
	s.expectActive(t, s.proxies[1])
}
