package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const hourTTL = "3600000"

var syncAtOnce = []string{"--repl-diskless-sync-delay", "0"}

// waitPart waits until the reply to a command contains want.
func waitPart(t *testing.T, addr, want string, command ...string) {
	t.Helper()
	eventually(t, soon, func() error {
		if got := do(t, addr, command...); !strings.Contains(got, want) {
			return fmt.Errorf("%q on %s: got %s, want %q in it", command, addr, got, want)
		}
		return nil
	})
}

// promoteCopies gives each server the data of its source, without a restart.
func promoteCopies(t *testing.T, m, sources masters) {
	t.Helper()
	for i, r := range m {
		do(t, r.Addr(), "REPLICAOF", "127.0.0.1", strconv.Itoa(sources[i].Port))
	}
	for _, r := range m {
		waitPart(t, r.Addr(), "master_link_status:up", "INFO", "replication")
		do(t, r.Addr(), "REPLICAOF", "NO", "ONE")
	}
}

// afterOldFailover returns masters that were admitted as promoted replicas and have since
// forgotten that, and a proxy through which "held" was acquired.
func afterOldFailover(t *testing.T, program string) (masters, *harness.Proxy) {
	t.Helper()
	m := startMasters(t, 3, syncAtOnce...)
	promoteCopies(t, m, startMasters(t, 3, syncAtOnce...))
	p := startReady(t, program, m)
	expectPart(t, do(t, p.Addr, acquire("held", "me", hourTTL)...), "+OK")
	waitReply(t, m, "+OK", "CONFIG", "SET", "repl-backlog-ttl", "1")
	for _, r := range m {
		waitPart(t, r.Addr(), "second_repl_offset:-1", "INFO", "replication")
	}
	waitReply(t, m, "+OK", "CONFIG", "SET", "repl-backlog-ttl", "3600")
	return m, p
}

func expectLocking(t *testing.T, proxies ...*harness.Proxy) {
	t.Helper()
	for _, p := range proxies {
		expectPart(t, do(t, p.Addr, acquire("new:"+p.Addr, "me", hourTTL)...), "+OK")
		expectPart(t, do(t, p.Addr, extend("held", "me", hourTTL)...), ":1")
	}
}

func TestOldFailoverKeepsTheVotes(t *testing.T) {
	t.Parallel()
	m, p := afterOldFailover(t, binary)
	expectLocking(t, startReady(t, binary, m), p)
}

func TestOldFailoverHidesNoLaterLoss(t *testing.T) {
	t.Parallel()
	m, p := afterOldFailover(t, binary)
	stale := startMasters(t, 2, syncAtOnce...)
	promoteCopies(t, stale, m)
	expectPart(t, do(t, p.Addr, acquire("later", "me", hourTTL)...), "+OK")
	p.Kill()
	promoteCopies(t, m[:2], stale)
	p = startUnreadyProxy(t, m.addrs())
	waitStanding(t, p.Addr, m[0], "delayed restart")
	expectPart(t, do(t, p.Addr, acquire("later", "rival", hourTTL)...), "-UNAVAILABLE NOQUORUM")
}

// Without a record, a new connection finds "original". The old ones must agree with it.
func TestOldFailoverIsForgottenWithTheRecord(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m, p := afterOldFailover(t, binary)
	do(t, m[0].Addr(), "FLUSHALL")
	waitReadmitted(t, p, m)
	expectPart(t, do(t, m[0].Addr(), "GET", bookkeepingPrefix+"record"), "/original")
	expectLocking(t, p)
}

func TestOldFailoverBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	m, old := afterOldFailover(t, releasedBinary(t, harness.LastRelease))
	p := startReady(t, binary, m)
	expectLocking(t, p, old)

	do(t, m[0].Addr(), "FLUSHALL")
	for _, each := range []*harness.Proxy{p, old} {
		waitReadmitted(t, each, m)
	}
	expectLocking(t, startReady(t, binary, m))
}

// Release 0.5.0 has admitted the masters under an identity that they no longer show.
func TestOldFailoverOfAnOlderReleaseKeepsTheVotes(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	m, old := afterOldFailover(t, releasedBinary(t, harness.UnsealedRelease))
	old.Kill()
	expectLocking(t, startReady(t, binary, m))
}

func TestStatusFollowsPersistenceSettings(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3, "--appendfsync", "always")
	waitReply(t, m, "+OK", "ACL", "SETUSER", "default", "-client|id") // other denials must not matter
	proxies := []*harness.Proxy{startProxy(t, m), startProxy(t, m)}
	for _, setting := range []string{"yes", "no"} {
		waitReply(t, m, "+OK", "CONFIG", "SET", "appendonly", setting)
		for _, p := range proxies {
			eventually(t, soon, func() error {
				wait, status := stateOf(t, p, "redlock_proxy_recovery_wait_seconds"), do(t, p.Addr, "REDLOCK", "STATUS")
				if want := setting == "no"; wait > 0 != want || strings.Contains(status, "locking would stop") != want {
					return fmt.Errorf("appendonly %s: got a wait of %v s and %s", setting, wait, status)
				}
				return nil
			})
		}
	}
	says(t, proxies[0], "level=WARN", "stale AOF")
}
