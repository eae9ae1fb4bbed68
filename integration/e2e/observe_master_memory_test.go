package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// While a master is down, expired counters fill the others. The test follows the advice of status.
func TestMemoryWarningNamesARemedyThatWorks(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]func(*testing.T, *harness.Proxy, masters){
		"restore": func(t *testing.T, _ *harness.Proxy, m masters) {
			if err := m[2].Start(); err != nil {
				t.Fatal(err)
			}
		},
		"replace": func(t *testing.T, p *harness.Proxy, m masters) {
			change(t, p.Addr, "REPLACE", m[2].Addr(), m[3].Addr())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMasters(t, 4)
			startProxy(t, m[:3]).Kill() // bootstraps three of them
			p := startProxy(t, m)
			waitVoting(t, p, m[2])
			m[2].Kill()
			leaveExpiredCounters(t, dial(t, p.Addr), 100)
			if got := len(keysOf(t, m[0], 0)); got != 100 {
				t.Fatalf("the master has %d records, want all 100", got)
			}
			checkMemoryWarning(t, p, m[0], m[2])

			expect(t, dial(t, m[0].Addr()), "+OK", "CONFIG", "SET", "maxmemory", "64mb")
			remedy(t, p, m)
			m[:2].waitEmpty(t, time.Minute)
			if status := do(t, p.Addr, "REDLOCK", "STATUS"); strings.Contains(status, "Memory is over") || !strings.Contains(status, " of 64.0 MiB (") {
				t.Errorf("got %s, want the new limit and no warning", status)
			}
		})
	}
}

// leaveExpiredCounters does what a rate limiter does, and waits until its counters have expired.
func leaveExpiredCounters(t *testing.T, c *harness.Conn, n int) {
	t.Helper()
	for i := range n {
		expect(t, c, ":1", "INCR", fmt.Sprint("rate:", i))
		expect(t, c, ":1", "PEXPIRE", fmt.Sprint("rate:", i), "100")
	}
	awaitReplyWith(t, c, ":0", "DBSIZE")
}

// checkMemoryWarning brings a master to 88% of its limit, and checks status and metrics.
func checkMemoryWarning(t *testing.T, p *harness.Proxy, full, down *harness.Redis) {
	t.Helper()
	const ballast = 16 << 20 // outweighs the master's changing buffers
	gauge := func(name string) float64 {
		return stateOf(t, p, fmt.Sprintf("redlock_proxy_master_memory_%s_bytes{master=%q}", name, full.Addr()))
	}
	c := dialDB(t, full, 9)
	expect(t, c, fmt.Sprint(":", ballast+1), "SETRANGE", "ballast", strconv.Itoa(ballast), "x")
	expect(t, c, ":1", "EXPIRE", "ballast", "600")
	awaitReplyParts(t, p, "REDLOCK STATUS", "Memory: "+full.Addr(), "(no limit)")
	eventually(t, soon, func() error {
		if used := gauge("used"); used < ballast {
			return fmt.Errorf("the metric shows %v bytes", used)
		}
		return nil
	})

	limit := int(gauge("used") / .88)
	expect(t, c, "+OK", "CONFIG", "SET", "maxmemory", strconv.Itoa(limit))
	awaitReplyParts(t, p, "REDLOCK STATUS", "Memory is over 80% of maxmemory on "+full.Addr()+".", "raise maxmemory, then restore "+down.Addr()+" or run REDLOCK MASTERS REPLACE")
	if got := gauge("max"); got != float64(limit) {
		t.Errorf("the metric shows a limit of %v, want %d", got, limit)
	}
}
