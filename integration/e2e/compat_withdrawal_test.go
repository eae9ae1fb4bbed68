package e2e

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const withdrawnText = "is withdrawn, so that the other masters can free memory"

// pressMemory leaves a record that an absent master misses, and makes another master full.
func pressMemory(t *testing.T, p *harness.Proxy, r *harness.Redis) {
	t.Helper()
	expect(t, dial(t, p.Addr), ":1", "INCR", "missed")
	expect(t, dial(t, r.Addr()), "+OK", "CONFIG", "SET", "maxmemory", "1")
}

// startAbsence returns two proxies and three durable masters, of which the last has stopped
// with the counter "older".
func startAbsence(t *testing.T, second string) (m masters, p, q *harness.Proxy) {
	m = startMasters(t, 3, persistent...)
	p, q = startReady(t, binary, m), startReady(t, second, m)
	expect(t, dial(t, p.Addr), ":1", "INCR", "older")
	waitReply(t, m, ":1", "HEXISTS", "older", "accepted")
	m[2].Kill()
	return m, p, q
}

func awaitRecordLife(t *testing.T, m masters, key string, endless bool) {
	t.Helper()
	want := map[bool]string{true: ":1", false: "$-1"}[endless]
	waitReply(t, m, want, "EVAL", "return redis.call('TTL', KEYS[1]) > 86400", "1", key)
}

// Release 0.5.0 does not report whether it reaches a master.
func TestWithdrawalWaitsForAnOlderProxy(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	m, p, old := startAbsence(t, releasedBinary(t, harness.UnsealedRelease))
	record := do(t, m[0].Addr(), "GET", bookkeepingPrefix+"record")
	pressMemory(t, p, m[0])
	for range 3 { // each proposal follows the check of the previous one
		waitReply(t, m[:1], ":1", "DEL", bookkeepingPrefix+"absent")
	}
	expect(t, dial(t, m[0].Addr()), record, "GET", bookkeepingPrefix+"record")
	expect(t, dial(t, old.Addr), ":2", "INCR", "older")
	old.Kill()
	awaitReplyParts(t, p, "REDLOCK STATUS", withdrawnText)
	waitReply(t, m[:1], "+OK", "CONFIG", "SET", "maxmemory", "0")

	noError(t, m[2].Start())
	waitVoting(t, p, m[2])
	if status := do(t, p.Addr, "REDLOCK", "STATUS"); strings.Contains(status, withdrawnText) {
		t.Errorf("status still reports the withdrawal: %s", status)
	}
}

func TestWithdrawnMasterCanBeReplaced(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	m := startMasters(t, 4)
	startProxy(t, m[:3]).Kill() // bootstraps three of them
	p := startProxy(t, m)
	waitVoting(t, p, m[2])
	m[2].Kill()
	pressMemory(t, p, m[0])
	awaitReplyParts(t, p, "REDLOCK STATUS", withdrawnText)
	waitReply(t, m[:1], "+OK", "CONFIG", "SET", "maxmemory", "0")
	change(t, p.Addr, "REPLACE", m[2].Addr(), m[3].Addr())
	waitVoting(t, p, m[3])
	expect(t, dial(t, p.Addr), ":2", "INCR", "missed")
}
