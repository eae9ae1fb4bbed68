package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestSettingsOfAMasterAreFindings(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	for _, tt := range []struct {
		cause, remedy string
		want          wantedFinding
	}{
		{"ACL SETUSER default -scan", "ACL SETUSER default +scan", wantedFinding{"permissions", "warning", "denies SCAN", "Grant the permissions"}},
		{"CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru", "CONFIG SET maxmemory-policy noeviction", wantedFinding{"eviction", "warning", "can evict locks", "Set maxmemory-policy"}},
		{"CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0", wantedFinding{"memory", "warning", "Memory is over 80%", "Raise maxmemory"}},
	} {
		do(t, m[0].Addr(), strings.Fields(tt.cause)...)
		awaitFinding(t, p, tt.want)
		do(t, m[0].Addr(), strings.Fields(tt.remedy)...)
		awaitResolved(t, p, tt.want.name)
	}
}

func TestVerdictFollowsTheMigration(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		phase, problem, action string
		completed, unfinished  string // moves
	}{
		{"to_data", "migrating to the data backend", "has stopped, run REDLOCK MOVE DATA", "", "DATA"},
		{"data", "Every lock is on the data backend", "Run REDLOCK MOVE MASTERS", "DATA", ""},
		{"to_masters", "migrating to the masters", "has stopped, run REDLOCK MOVE MASTERS", "DATA", "MASTERS"},
	} {
		t.Run(tt.phase, func(t *testing.T) {
			t.Parallel()
			m, backend := startMasters(t, 3), startRedis(t)
			withoutData := startProxy(t, m)
			p := startWithPatterns(t, m, backend, "lock:*")
			expect(t, dial(t, p.Addr), "+OK", acquire("lock:old", "mine", lockTTL)...)
			if tt.completed != "" {
				noError(t, moved(t, p.Addr, tt.completed))
			}
			if tt.unfinished != "" {
				leaveUnfinished(t, m, backend, tt.unfinished)
			}
			awaitFinding(t, p, wantedFinding{"migration", "warning", tt.problem, tt.action})
			awaitFinding(t, withoutData, wantedFinding{"migration", "outage", "has no --data", "with the same --data"})
			awaitTextInReply(t, p.Addr, "migration_phase:"+tt.phase, "INFO", "redlock")
			if _, metrics, _ := p.Get("/metrics"); !strings.Contains(metrics, fmt.Sprintf("_migration_phase{phase=%q} 1", tt.phase)) {
				t.Errorf("the metrics lack the phase: %s", metrics)
			}
			expect(t, dial(t, p.Addr), "+OK", acquire("lock:new", "mine", lockTTL)...)

			backend.Kill()
			awaitFinding(t, p, wantedFinding{"migration", "outage", "until their migration is complete", "Restore the data backend."})
			for _, command := range [][]string{acquire("lock:other", "mine", lockTTL), extend("lock:old", "mine", lockTTL)} {
				if got := do(t, p.Addr, command...); got[0] != '-' {
					t.Errorf("%q gets %s, although an outage is reported", command, got)
				}
			}
		})
	}
}

func TestOnlyTheSideWithTheLocksCausesAnOutage(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	p := startWithPatterns(t, m, backend, "lock:*")
	backend.Kill()
	awaitFinding(t, p, wantedFinding{"data_backend", "warning", "has been down for", "Restore the data backend."})
	if err := backend.Start(); err != nil {
		t.Fatal(err)
	}
	awaitResolved(t, p, "data_backend")

	eventually(t, soon, func() error { return moved(t, p.Addr, "DATA") })
	for _, r := range m {
		do(t, r.Addr(), "CONFIG", "SET", "min-replicas-to-write", "1")
	}
	awaitFinding(t, p, wantedFinding{"quorum", "warning", " reject new locks, extends", "restore its replicas"})
	expect(t, dial(t, p.Addr), "+OK", acquire("lock:a", "mine", lockTTL)...)
	m[0].Kill()
	m[1].Kill() // no quorum confirms the phase
	awaitFinding(t, p, wantedFinding{"quorum", "outage", "connection refused", "start the server"})
}

func TestFrozenBackendHasOneReason(t *testing.T) {
	t.Parallel()
	backend := startRedis(t)
	p := startWithPatterns(t, startMasters(t, 3), backend, "lock:*")
	backend.Freeze()
	awaitFinding(t, p, wantedFinding{"data_backend", "warning", "s: not responding.", "Restore the data backend."})
	backend.Thaw()
	awaitResolved(t, p, "data_backend")
}

func TestSentinelPortLogsNoFindingTwice(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startSentinelProxy(t, m.addrs()).Proxy
	says(t, p, "serving Sentinel clients")
	do(t, m[0].Addr(), "ACL", "SETUSER", "default", "-scan")
	says(t, p, "denies SCAN")
	do(t, m[1].Addr(), "CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
	says(t, p, "can evict locks")
	if n := strings.Count(p.Log(), "denies SCAN"); n != 1 {
		t.Errorf("the finding was logged %d times", n)
	}
}

func TestUnprotectedLocksAreAFinding(t *testing.T) {
	t.Parallel()
	p := startWithPatterns(t, startMasters(t, 3), startRedis(t), "lock:*")
	expect(t, dial(t, p.Addr), "+OK", acquire("app:mutex", "mine", lockTTL)...)
	want := wantedFinding{"unprotected_locks", "warning", "used like locks", "Run redlock-proxy advise"}
	eventually(t, soon, func() error { return want.shownBy(t, p) })
	says(t, p, "level=WARN", "possible lock is not protected")
}

func TestEmbeddedMastersAreAFinding(t *testing.T) {
	t.Parallel()
	awaitFinding(t, startProxy(t, nil), wantedFinding{"configuration", "warning", "this process's memory only", "set --masters"})
}

func TestAdviceForListedNonMembersWorks(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	startProxy(t, m[:1]).Kill()
	p := startProxy(t, m)
	awaitFinding(t, p, wantedFinding{"non_members", "warning", "only 1 of the 3 servers", "REDLOCK MASTERS ADD"})
	if strings.Contains(p.Log(), "2 of 3") {
		t.Errorf("the banner names a false quorum: %s", p.Log())
	}
	for _, command := range regexp.MustCompile(`REDLOCK MASTERS ADD ([\d.]+:\d+)`).FindAllStringSubmatch(do(t, p.Addr, "REDLOCK", "STATUS"), -1) {
		change(t, p.Addr, "ADD", command[1])
	}
	awaitResolved(t, p, "non_members")
	m[0].Kill()
	expect(t, dial(t, p.Addr), "+OK", acquire("a", "mine", lockTTL)...)
}

func TestDatabaseWithoutQuorumIsAFinding(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "SELECT", "1")
	expect(t, c, "+OK", acquire("a", "mine", lockTTL)...)
	says(t, p, "bootstrap", "db=1")
	if !p.FreezeIdle() { // so that it cannot resync the first master
		t.Fatal("the proxy is never idle")
	}
	for _, r := range m[:2] {
		direct := dial(t, r.Addr())
		expect(t, direct, "+OK", "SELECT", "1")
		expect(t, direct, "+OK", "FLUSHDB")
	}
	p.Thaw()
	awaitFinding(t, p, wantedFinding{"database", "warning", "no quorum in database 1", "recovery is automatic"})
}

func TestDisputedKeysAreAFinding(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	do(t, m[0].Addr(), "SET", "private", "a", "EX", "3600")
	do(t, m[1].Addr(), "SET", "private", "b", "EX", "3600")
	do(t, m[2].Addr(), "FLUSHALL")
	awaitFinding(t, p, wantedFinding{"disputed_keys", "warning", "cannot decide some keys", "DEL those"})
	awaitTextInReply(t, p.Addr, `Disputed keys: 1 ("private"`, "REDLOCK", "STATUS")
	if public := p.Log() + do(t, p.Addr, "INFO", "redlock"); strings.Contains(public, "private") {
		t.Errorf("the log or INFO names the key: %s", public)
	}
	if _, body, err := p.Get("/readyz"); err != nil || strings.Contains(body, "private") {
		t.Errorf("/readyz: got %q, %v; want no key", body, err)
	}
}

func TestLatencyIsAFinding(t *testing.T) {
	tier.Set(t, tier.Timing) // replies must precede the close of a connection
	t.Parallel()
	m := startMasters(t, 3)
	link, err := harness.StartRelay(m[2].Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	p := startProxyOn(t, []string{m[0].Addr(), m[1].Addr(), link.Addr()})
	driveUntilStatus(t, p, func() {}, "3 of 3 masters vote")
	link.Delay(350 * time.Millisecond) // each way
	driveUntilStatus(t, p, func() { do(t, p.Addr, "GET", "a") }, "Latency is high")
	awaitFinding(t, p, wantedFinding{"latency", "warning", "Latency is high", "Check the disk"})
}

func TestLostMajorityIsExplainedOnce(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	expect(t, dial(t, p.Addr), "+OK", acquire("a", "mine", lockTTL)...)
	for _, r := range m {
		r.Kill()
	}
	for _, r := range m {
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
	}
	awaitFinding(t, p, wantedFinding{"quorum", "outage", "delayed restart until", "REDLOCK ADMIT ALL FORCE"})
	for _, command := range [][]string{acquire("b", "mine", lockTTL), {"INCR", "counter"}} {
		expectPart(t, do(t, p.Addr, command...), "-UNAVAILABLE NOQUORUM 3 of 3 masters answered and 0 agreed")
	}
}

func TestEveryFindingIsDocumentedAndProvoked(t *testing.T) {
	files, err := filepath.Glob("*_test.go")
	names := regexp.MustCompile(`= "(\w+)"\n`).FindAllStringSubmatch(read(t, "../../internal/finding/finding.go"), -1)
	if err != nil || len(names) == 0 {
		t.Fatalf("got %d names, %v", len(names), err)
	}
	var tests strings.Builder
	for _, file := range files {
		tests.WriteString(read(t, file))
	}
	_, manual, _ := strings.Cut(read(t, "../../docs/monitoring.md"), "\n## Findings\n")
	manual, _, _ = strings.Cut(manual, "\n## ")
	for _, name := range names {
		if !strings.Contains(manual, "`"+name[1]+"`") {
			t.Errorf("docs/monitoring.md lacks the finding %s", name[1])
		}
		if !strings.Contains(tests.String(), `wantedFinding{"`+name[1]+`"`) {
			t.Errorf("no test checks the finding %s on every surface", name[1])
		}
	}
}
