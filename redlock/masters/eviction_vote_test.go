package masters

import (
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/health"
)

// evictingCluster holds one lock on masters whose policy changed while the proxy was connected.
func evictingCluster(t *testing.T) (*Cluster, []*realredis.Server) {
	t.Helper()
	servers := startServers(t, 3, "--maxmemory", "100mb")
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	hold(t, c, 1)
	for _, s := range servers {
		s.Must("CONFIG SET maxmemory-policy volatile-lru")
	}
	for _, s := range servers {
		client := clientOf(t, s)
		realredis.Await(t, "a stored baseline", func() bool { return do(t, client, "GET", baselineKey("redlock")).Error() == nil })
	}
	return c, servers
}

func evictLocks(t *testing.T, servers ...*realredis.Server) {
	t.Helper()
	for _, s := range servers {
		s.Must("CONFIG SET maxmemory 1")
		client := clientOf(t, s)
		realredis.Await(t, "an eviction", func() bool { return do(t, client, "GET", "lock-0").Error() != nil })
		s.Must("CONFIG SET maxmemory 100mb")
	}
}

func TestEvictedLockIsNotGrantedAgain(t *testing.T) {
	t.Parallel()
	for _, proxy := range []string{"connected", "stopped"} {
		t.Run(proxy, func(t *testing.T) {
			t.Parallel()
			c, servers := evictingCluster(t)
			if proxy == "stopped" {
				c.Close()
			}
			evictLocks(t, servers[:2]...)
			if proxy == "stopped" {
				c = openCluster(t, servers...)
			}
			if out := tryOn(t, c, lockSwap("lock-0", "rival")); out.Err == nil {
				t.Errorf("masters voted after an eviction: %+v", out)
			}
		})
	}
}

func TestEvictingMastersServeWithWarning(t *testing.T) {
	t.Parallel()
	c, servers := evictingCluster(t)
	mustCycle(t, c)
	if h := c.verdict().Summary(); h.Tone != health.Act || !h.Ready || !strings.Contains(h.Sentence, servers[2].Addr+" can evict locks") || !strings.Contains(h.Step, "noeviction") {
		t.Errorf("health: %+v", h)
	}
	for _, s := range servers {
		s.Must("CONFIG SET maxmemory-policy noeviction")
	}
	realredis.Await(t, "no warning", func() bool { return !strings.Contains(c.verdict().Summary().Sentence, "evict") })
	if conn, _ := c.databases[0].reconciler.ups[0].connection(); strings.Contains(string(conn.suffix(true)), "stats") {
		t.Error("batches read the eviction counter under noeviction")
	}
}

func TestResumeEvictions(t *testing.T) {
	const record = `{"format":1,"quorum":"redlock","place":1,"admitted":["3 run/original"]}`
	for name, tt := range map[string]struct {
		previousRun, baseline string
		count                 int64
		lost                  bool
	}{
		"evictions from before the first baseline": {"", "", 9, false},
		"unchanged since the baseline":             {"", "run 3 9", 9, false},
		"evicted since the baseline":               {"", "run 3 5", 9, true},
		"resynchronized since the baseline":        {"", "run 2 5", 9, false},
		"baseline of another process":              {"", "other 3 5", 9, false},
		"invalid baseline":                         {"", "run 3 x", 9, false},
		"evicted while disconnected":               {"run", "", 9, true},
		"resynchronized while disconnected":        {"run", "run 3 9", 9, false},
		"counter reset":                            {"run", "", 0, false},
		"counter reset, then evicted":              {"run", "", 2, true},
	} {
		u := &upstream{check: newVoteCheck(0), clock: &sim{}, evicted: 5, old: previous{run: tt.previousRun}}
		f := &facts{baseline: parseBaseline(tt.baseline), end: suffix{record: []byte(record), evicted: evictions{tt.count, true}}}
		u.config.Name, f.id.Run = "redlock", "run"
		u.resumeEvictions(f)
		if lost := u.check.stepped != ""; lost != tt.lost {
			t.Errorf("%s: vote lost is %v, want %v", name, lost, tt.lost)
		}
	}
}
