package e2e

import (
	varint "encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The tests in this file cover what release 0.6.0 and later store while a master is absent.

// withdrawnAdmission matches a serial without an identity in a quoted membership record.
var withdrawnAdmission = regexp.MustCompile(`\\"[1-9]\d* \\"`)

// withdrawLast stops the last of three masters, and waits until the others store its withdrawal.
func withdrawLast(t *testing.T, m masters, proxies ...*harness.Proxy) {
	t.Helper()
	m[2].Kill()
	pressMemory(t, proxies[0], m[0])
	for _, r := range m[:2] {
		eventually(t, soon, func() error {
			record := do(t, r.Addr(), "GET", membershipRecordKey)
			return errorUnless(withdrawnAdmission.MatchString(record), "no admission is withdrawn: "+record)
		})
	}
	for _, p := range proxies {
		awaitReplyParts(t, p, "REDLOCK STATUS", m[2].Addr()+" "+withdrawnText)
	}
	waitReply(t, m[:1], "+OK", "CONFIG", "SET", "maxmemory", "0")
}

func TestWithdrawalBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, agreeOnWithdrawal)
}

// agreeOnWithdrawal needs the consent of both proxies. Only the first has a backlog, so only it proposes a withdrawal.
func agreeOnWithdrawal(t *testing.T, proposer, other string) {
	m := startMasters(t, 3)
	proxies := []*harness.Proxy{startReady(t, proposer, m), startReady(t, other, m)}
	withdrawLast(t, m, proxies...)
	for _, p := range proxies {
		eventually(t, soon, func() error {
			return errorUnless(strings.Contains(p.Log(), withdrawnText), "the log of "+p.Addr+" lacks the withdrawal")
		})
	}
}

func TestUpgradeAndRollbackKeepWithdrawnVotes(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepWithdrawnVote)
}

// keepWithdrawnVote restarts a durable master while too few others vote for a resync. Without its
// withdrawal, the reader would readmit it from its disk.
func keepWithdrawnVote(t *testing.T, writer, reader string) {
	m := startMasters(t, 3, persistent...)
	p := startReady(t, writer, m)
	expect(t, dial(t, p.Addr), "+OK", acquire("held", "mine", "86400000")...)
	expect(t, dial(t, p.Addr), ":1", "INCR", "older")
	waitReply(t, m, ":1", "HEXISTS", "older", "accepted")
	withdrawLast(t, m, p)
	expect(t, dial(t, p.Addr), ":1", "DEL", "older")
	p.Kill()

	p = startProgram(t, reader, m.addrs())
	awaitReplyParts(t, p, "REDLOCK STATUS", "Locks work", m[2].Addr()+" "+withdrawnText)
	m[0].Kill()
	noError(t, m[2].Start())
	waitStanding(t, p.Addr, m[2], "delayed restart")
	wantReplyWith(t, p, "NOQUORUM ", "GET", "missed")

	noError(t, m[0].Start())
	for _, r := range m {
		waitVoting(t, p, r)
	}
	m[1].Kill() // the quorum now needs the withdrawn master
	wantLockKept(t, p)
	expect(t, dial(t, p.Addr), `[$-1 "1"]`, "MGET", "older", "missed")
}

func TestUpgradeAndRollbackKeepMarkedHorizons(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepMarkedHorizons)
}

// keepMarkedHorizons lets the reader delete endless counters during the writer's withdrawal. Only
// the marks tell it for how long each record must overrule a value on the absent master.
func keepMarkedHorizons(t *testing.T, writer, reader string) {
	m := startMasters(t, 3, persistent...)
	p := startReady(t, writer, m)
	c := dial(t, p.Addr)
	expect(t, c, ":1", "INCR", "older")
	expect(t, c, ":1", "INCR", "bounded")
	expect(t, c, ":1", "EXPIRE", "bounded", "600")
	waitReply(t, m, ":1", "HEXISTS", "older", "accepted")
	awaitRecordTTL(t, m, "bounded", 400, 900)
	withdrawLast(t, m, p)
	expect(t, c, ":1", "PERSIST", "bounded")
	expect(t, c, ":1", "INCR", "deleted")
	expect(t, c, ":1", "INCR", "kept")
	p.Kill()
	for key, want := range map[string]bool{"older": false, "bounded": true, "deleted": true, "kept": true} {
		for _, r := range m[:2] {
			if got := hasMarkedHorizon(t, r, key); got != want {
				t.Fatalf("the horizon of %s on %s is marked: got %v, want %v", key, r.Addr(), got, want)
			}
		}
	}

	p = startProgram(t, reader, m.addrs())
	awaitReplyParts(t, p, "REDLOCK STATUS", "Locks work", withdrawnText)
	c = dial(t, p.Addr)
	expect(t, c, ":2", "INCR", "kept")
	for _, key := range []string{"older", "bounded", "deleted"} {
		expect(t, c, ":1", "DEL", key)
	}
	awaitRecordTTL(t, m[:2], "deleted", -2, 60) // -2 once it has expired
	awaitRecordTTL(t, m[:2], "bounded", 400, 900)
	awaitRecordLife(t, m[:2], "older", true)
	awaitRecordLife(t, m[:2], "kept", true)

	noError(t, m[2].Start())
	waitVoting(t, p, m[2])
	m[0].Kill()
	expect(t, c, ":0", "EXISTS", "older", "bounded", "deleted")
	expect(t, c, ":-1", "TTL", "kept")
	expect(t, c, ":3", "INCR", "kept")
}

// awaitRecordTTL waits until the TTL of a group's record is within some seconds on every master.
func awaitRecordTTL(t *testing.T, m masters, key string, least, most int) {
	t.Helper()
	waitReply(t, m, ":1", expandStep([]string{"ttl-within", key, fmt.Sprint(least), fmt.Sprint(most)})...)
}

// hasMarkedHorizon decodes the horizon that begins a stored value. It repeats the released
// encoding, so that it does not follow a change in the product.
func hasMarkedHorizon(t *testing.T, r *harness.Redis, key string) bool {
	t.Helper()
	const forever, leastMark, mostMark = 1 << 52, 1 << 22, 1 << 45
	value, err := strconv.Unquote(do(t, r.Addr(), "HGET", key, "value"))
	noError(t, err)
	horizon, _ := varint.Uvarint([]byte(value))
	return forever-mostMark < horizon && horizon <= forever-leastMark
}
