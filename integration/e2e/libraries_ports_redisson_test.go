package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Outages.java prints "PHASE SIDE PORT USE RESULT" for five uses on three ports, and then
// "redisson PHASE". The phases are "before"; "during", once the file $OUTAGE exists; and
// "restarted", with new clients.

func TestRedissonThroughThePortMatrix(t *testing.T) {
	tier.Set(t, tier.ClusterClients)
	for _, o := range portOutages {
		t.Run(o.name+"/WAIT", func(t *testing.T) { runRedissonThrough(t, o) })
		if !o.locksFail {
			t.Run(o.name+"/WAITAOF", func(t *testing.T) {
				useServerFrom(t, "TEST_REDIS8_SERVER")
				runRedissonThrough(t, o, syncedAOF...)
			})
		}
	}
}

func runRedissonThrough(t *testing.T, o portOutage, backendFlags ...string) {
	s, signal, sides := startPortSite(t, o, 2, backendFlags...), filepath.Join(t.TempDir(), "outage"), []string{"lock"}
	if awaitLeader(t, s.proxies); o.backend {
		sides = append(sides, "data")
	}
	java, err := harness.Start("java",
		strings.Fields("-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp ../clients/java/plain/target/classes:../clients/java/plain/target/lib/* locks.plain.Outages"),
		"CLIENT="+s.proxies[0].Addr, "SENTINEL="+s.proxies[0].sentinel+","+s.proxies[1].sentinel, "CLUSTER="+strings.Join(s.clusters, ","),
		"SIDES="+strings.Join(sides, ","), "OUTAGE="+signal)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(java.Kill)
	clients := sentinelClients{"redisson": java.Log}
	clients.await(t, "redisson", "before", 1)
	s.fail(t, o)
	if err := os.WriteFile(signal, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	clients.await(t, "redisson", "restarted", 1)

	results := regexp.MustCompile(`(?m)^(\w+) (lock|data) \w+ \w+ (\w+).*`).FindAllStringSubmatch(java.Log(), -1)
	if want := 3 * len(sides) * 3 * 5; len(results) != want {
		t.Errorf("got %d results, want %d", len(results), want)
	}
	fails := map[string]bool{"lock": o.locksFail, "data": o.dataFail}
	for _, r := range results {
		want := "ok"
		if r[1] != "before" && fails[r[2]] {
			want = "error"
		}
		if r[3] != want {
			t.Errorf("want %s: %.400s", want, r[0])
		}
	}
}
