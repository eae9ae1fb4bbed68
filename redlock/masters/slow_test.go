package masters

import (
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock/health"
)

// slownessOf has the members a, b, … with these latencies. All times are in milliseconds.
func slownessOf(timeout time.Duration, latencies ...time.Duration) slowness {
	s := slowness{times: timing.For(timeout * time.Millisecond), need: len(latencies)/2 + 1}
	for i, l := range latencies {
		s.members = append(s.members, memberLatency{"abcde"[i : i+1], l * time.Millisecond})
	}
	return s
}

func TestHealthWarnsOfLatency(t *testing.T) {
	for name, tt := range map[string]struct {
		slowness
		roundTrip      time.Duration
		tone           health.Tone
		sentence, step string
	}{
		"a 300 ms fsync under load": {slownessOf(0, 620, 620, 620), 300, health.Works, "", ""},
		"near the limit":            {slownessOf(0, 700, 700, 1), 350, health.Act, "Latency is high", "to 5s on every proxy."},
		"a slow minority":           {slownessOf(0, 1, 1100, 1), 1, health.Act, "Latency is high", "network of b."},
		"a slow majority":           {slownessOf(0, 1000, 1000, 1), 500, health.Act, "Commands can fail", "to 5s on every proxy."},
		"beyond any timeout":        {slownessOf(0, 1250, 1250, 1), 0, health.Act, "Commands can fail", "network of a, b."},
		"stalls":                    {slownessOf(0, 1, 1, 1), 1100, health.Works, "", ""},
		"distant":                   {slownessOf(200, 70), 70, health.Works, "", ""},
		"too far for two rounds":    {slownessOf(200, 110), 110, health.Act, "Latency is high", "500ms on every proxy."},
		"too far for one":           {slownessOf(200, 250), 250, health.NoLocks, "too long for --op-timeout 200ms", "1s on every proxy."},
	} {
		h := health.NewVerdict(tt.finding(tt.roundTrip * time.Millisecond)).Summary()
		if h.Tone != tt.tone || h.Ready != (tt.tone != health.NoLocks) || !strings.Contains(h.Sentence, tt.sentence) || !strings.HasSuffix(h.Step, tt.step) {
			t.Errorf("%s: got %+v, want tone %d, %q and %q", name, h, tt.tone, tt.sentence, tt.step)
		}
	}
}

func TestLatencyObjectsToAStop(t *testing.T) {
	for name, tt := range map[string]struct {
		slowness
		suspects string
		ok       bool
		safe     string
	}{
		"slow without errors":        {slownessOf(0, 800, 800, 800), "", true, ""},
		"one of five":                {slownessOf(0, 1000, 1, 1, 1, 1), "", true, ""},
		"one of three":               {slownessOf(0, 1, 1000, 1), "", false, "b"},
		"two of five":                {slownessOf(0, 1000, 1000, 1, 1, 1), "", false, "a or b"},
		"a majority":                 {slownessOf(0, 1000, 1000, 1), "", false, "a or b"},
		"the slow one misses writes": {slownessOf(0, 1, 1000, 1), "b", false, "b"},
		"another has restarted":      {slownessOf(0, 1, 1000, 1), "a", false, ""},
		"both miss writes":           {slownessOf(0, 1000, 1000, 1), "a b", false, ""},
	} {
		got := tt.objection().apply(health.Stop{OK: tt.suspects == ""}, strings.Fields(tt.suspects))
		if _, safe, _ := strings.Cut(strings.TrimSuffix(got.Reason, " is safe to stop"), "; only "); got.OK != tt.ok || safe != tt.safe {
			t.Errorf("%s: got %+v, want OK %v and %q named as safe", name, got, tt.ok, tt.safe)
		}
	}
}

// A master that applies every write too late keeps its admission, and may never get a lasting backlog.
func TestAMasterWhoseRepliesDoNotCountIsASuspect(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitOKToStop(t, c)
	u := c.databases[0].reconciler.ups[1]
	u.mu.Lock()
	u.uncounted = uncounted{replies: uncountedReplies, last: time.Hour, took: 2 * time.Second}
	u.mu.Unlock()
	if got, want := c.suspects(), []string{servers[1].Addr}; !slices.Equal(got, want) {
		t.Errorf("got the suspects %q, want %q", got, want)
	}
}

func TestASlowMasterIsNamedByIdleProxiesAndKeepsNobodyUnready(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	busy, idle := openCluster(t, servers...), openCluster(t, servers...)
	awaitOKToStop(t, idle)
	measure := func(took time.Duration) {
		u := busy.databases[0].reconciler.ups[1]
		u.mu.Lock()
		defer u.mu.Unlock()
		u.latency.writes = peaks{slowest: [latencyPeriods]time.Duration{took, took, took, took, took}, end: time.Hour, last: time.Hour}
	}
	measure(time.Second)
	restart(t, busy, servers[2])
	restarted := clientOf(t, servers[2])
	for _, c := range []*Cluster{busy, idle} {
		awaitStop(t, c, "the slow master is named and the restarted one is ready", func(s health.Stop) bool {
			mark, _ := do(t, restarted, "GET", readyKey).ToString()
			return mark == c.Report()[2].RunID && !s.OK && strings.HasSuffix(s.Reason, "only "+servers[1].Addr+" is safe to stop")
		})
	}
	measure(0)
	awaitOKToStop(t, idle)
}
