package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestShutdownFinishesWhatIsInFlight: SIGTERM while 100 acquires wait for their
// masters. Who is answered +OK has the lock, of everything else nothing stays
// (pitfall 46).
func TestShutdownFinishesWhatIsInFlight(t *testing.T) {
	tier.Set(t, tier.Timing)               // a stall must end before connections close
	const timeout = 400 * time.Millisecond // a longer stall must not yet close the masters' connections
	for _, stalled := range []time.Duration{0, 20 * time.Millisecond, timeout + 150*time.Millisecond} {
		t.Run(fmt.Sprintf("masters stalled for %v", stalled), func(t *testing.T) {
			m := startMasters(t, 3)
			p := startProxy(t, m, "--op-timeout", timeout.String())
			conns := dialAccepted(t, p.Addr, 100) // first, or it would prolong the stall
			if stalled > 0 {
				m[0].Freeze()
				m[1].Freeze()
			}
			sendAcquires(t, conns)
			p.Signal(syscall.SIGTERM)
			time.Sleep(stalled)
			m[0].Thaw()
			m[1].Thaw()
			granted := readGrants(t, conns)
			if code, err := p.Wait(soon); err != nil || code != 0 {
				t.Errorf("exit code %d, error %v, want 0\n%s", code, err, p.Log())
			}
			t.Logf("%d of %d granted", len(granted), len(conns))
			checkOnlyGranted(t, m, granted)
		})
	}
}

// dialAccepted returns n connections that the proxy has accepted.
func dialAccepted(t *testing.T, addr string, n int) []*harness.Conn {
	t.Helper()
	conns := make([]*harness.Conn, n)
	for i := range conns {
		conns[i] = dial(t, addr)
		expect(t, conns[i], "+PONG", "PING")
	}
	return conns
}

// sendAcquires sends one acquire on each connection.
func sendAcquires(t *testing.T, conns []*harness.Conn) {
	t.Helper()
	for i, c := range conns {
		c.Queue(acquire(fmt.Sprint("shutdown:", i), "t", lockTTL)...)
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
	}
}

// readGrants reads the reply of each acquire, if there is one.
func readGrants(t *testing.T, conns []*harness.Conn) map[string]bool {
	t.Helper()
	granted := make(map[string]bool)
	for i, c := range conns {
		switch reply, err := c.Read(); {
		case err != nil || strings.HasPrefix(reply, "-"):
		case reply == "+OK":
			granted[fmt.Sprint("shutdown:", i)] = true
		default:
			t.Errorf("acquire %d: got %s", i, reply)
		}
	}
	return granted
}

// checkOnlyGranted waits until the masters hold the granted locks, each by a
// majority, and no others.
func checkOnlyGranted(t *testing.T, m masters, granted map[string]bool) {
	t.Helper()
	eventually(t, soon, func() error {
		copies := make(map[string]int)
		for _, r := range m {
			for _, key := range keysOf(t, r, 0) {
				copies[key]++
			}
		}
		for key, n := range copies {
			if !granted[key] {
				return fmt.Errorf("%d masters hold %s, which was not granted", n, key)
			}
		}
		for key := range granted {
			if copies[key] < len(m)/2+1 {
				return fmt.Errorf("%d masters hold %s, which was granted", copies[key], key)
			}
		}
		return nil
	})
}

// TestAnotherProxyServesTheSameLocks: all state is on the masters. What one proxy
// has just released another one may see for a moment, where a copy that the
// other made is late; it is removed.
func TestAnotherProxyServesTheSameLocks(t *testing.T) {
	m := startMasters(t, 3)
	one, two := dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr)
	for range 50 {
		expect(t, one, "+OK", acquire("k", "mine", lockTTL)...)
		expect(t, two, "$-1", acquire("k", "rival", lockTTL)...)
		expect(t, two, `"mine"`, "GET", "k")
		expect(t, two, ":1", extend("k", "mine", lockTTL)...)
		expect(t, two, ":1", release("k", "mine")...)
		eventually(t, soon, func() error {
			if got := on(t, one, "GET", "k"); got != "$-1" {
				return fmt.Errorf("what was released: GET says %s", got)
			}
			return nil
		})
	}
	m.waitEmpty(t, soon)
}
