//go:build linux

package caller

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/stage"
	"redlock-proxy/internal/testenv/expected"
)

func TestFullWindowNeedsEvidence(t *testing.T) {
	const timeout = "-UNAVAILABLE NOQUORUM 0 of 3 masters answered and 0 agreed, 2 needed; 127.0.0.1:1: no answer in 1.008s"
	for name, tt := range map[string]struct {
		reply, heldKey string
		expected       int
	}{
		"held back":             {timeout, "lock:0", 1},
		"another key held back": {timeout, "lock:1", 0},
		"another error":         {"-UNAVAILABLE NOQUORUM too slow", "lock:0", 0},
		"no reply":              {"", "lock:0", 0},
	} {
		c := &Crew{Ledger: ledger.New()}
		c.FullWindow = func(_ int, key string, _ time.Time) bool { return key == tt.heldKey }
		c.requireAnswer(0, "lock:0", []string{"GET", "lock:0"}, reply{text: tt.reply}, tt.reply)
		excused, _ := c.Ledger.Excuses.Report()
		if got, violations := len(excused), c.Ledger.Violations(); got != tt.expected || len(violations) != 1-tt.expected {
			t.Errorf("%s: got %d expected failures and the violations %v, want %d and %d", name, got, violations, tt.expected, 1-tt.expected)
		}
	}
}

func TestFullWindowStillFailsARead(t *testing.T) {
	tier.Set(t, tier.Timing) // the read must begin early in the first slow fsync
	if reply, recognized := readOnSlowingDisks(t, 30); !strings.Contains(reply, "no answer in") || !recognized {
		t.Errorf("got %s, recognized: %t; if %q is fixed, delete it", reply, recognized, expected.FullWindow)
	}
}

func TestSlowingDisksOnlyDelayAReadIfTheWindowHasRoom(t *testing.T) {
	tier.Set(t, tier.Timing) // two fsyncs must fit into a round
	if reply, recognized := readOnSlowingDisks(t, 2); reply != "$-1" || recognized {
		t.Errorf("got %s, recognized: %t, want $-1 and false", reply, recognized)
	}
}

// readOnSlowingDisks raises the masters' fsync time to 300 ms, and reads a key after so many other
// reads, each in its own batch. It returns the reply, and whether the masters show a full window.
func readOnSlowingDisks(t *testing.T, ahead int) (reply string, recognized bool) {
	servers := startStage(t, stage.Config{Proxies: 1, Monitor: true, SlowDisk: true, Durable: func(int) bool { return true }})
	proxy := servers.Proxies[0]
	for _, network := range proxy.Networks {
		network.Delay(600 * time.Microsecond) // the masters are no longer nearby
	}
	for start := time.Now(); time.Since(start) < time.Second; { // the proxy measures the new round trip
		wantReply(t, proxy.Addr, "$-1", "GET", "other")
		time.Sleep(5 * time.Millisecond)
	}
	if err := servers.Disk.SetLatency(300 * time.Millisecond); err != nil {
		t.Fatal(err)
	}
	var others sync.WaitGroup
	defer others.Wait()
	for _, m := range servers.Masters {
		others.Go(func() { keepSyncing(t, m, 1500*time.Millisecond) })
	}
	for i := range ahead {
		time.Sleep(2 * time.Millisecond)
		others.Go(func() { _, _ = harness.Do(proxy.Addr, "GET", "other"+strconv.Itoa(i)) }) // these can time out too
	}
	sent := time.Now()
	reply, err := harness.Do(proxy.Addr, "GET", "k")
	if err != nil {
		t.Fatal(err)
	}
	return reply, servers.FullWindow(0, "k", sent)
}

// keepSyncing writes to a master without waiting for replies, as other proxies together do.
// Each of its fsyncs then follows the previous one at once.
func keepSyncing(t *testing.T, m *stage.Master, length time.Duration) {
	c, err := harness.Dial(m.Server().Addr())
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = c.Close() }()
	for start := time.Now(); time.Since(start) < length; time.Sleep(20 * time.Millisecond) {
		c.Queue("SET", "written", "value")
		if err := c.Flush(); err != nil {
			t.Error(err)
			return
		}
	}
}
