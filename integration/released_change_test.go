package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// changeSite returns n members in the order of their records, and a spare master. They hold a lock of a day.
func changeSite(t *testing.T, n int) masters {
	t.Helper()
	m := startMasters(t, n+1)
	p := startReady(t, binary, m[:n])
	expect(t, dial(t, p.Addr), "+OK", acquire("held", "mine", "86400000")...)
	waitHeld(t, m[:n], "held", "mine")
	p.Kill()
	record := do(t, m[0].Addr(), "GET", membershipRecordKey)
	slices.SortFunc(m[:n], func(a, b *harness.Redis) int {
		return strings.Index(record, a.Addr()) - strings.Index(record, b.Addr())
	})
	return m
}

// startBeforeChange starts a proxy and waits until all masters but the spare vote.
func startBeforeChange(t *testing.T, program string, addrs []string) *harness.Proxy {
	t.Helper()
	p := startProgram(t, program, addrs)
	awaitStatus(t, p, fmt.Sprintf("%d of %[1]d masters vote", len(addrs)-1), "REDLOCK MASTERS ADD")
	return p
}

// wantLockKept waits until each proxy can extend the lock of changeSite, which no rival may get meanwhile.
func wantLockKept(t *testing.T, proxies ...*harness.Proxy) {
	t.Helper()
	for _, p := range proxies {
		eventually(t, soon, func() error {
			rival, holder := do(t, p.Addr, acquire("held", "rival", lockTTL)...), do(t, p.Addr, extend("held", "mine", "86400000")...)
			if rival == "+OK" || holder == ":0" {
				t.Fatalf("the rival got %s, and the holder %s", rival, holder)
			}
			return errorUnless(rival == "$-1" && holder == ":1", rival+" "+holder)
		})
	}
}

// beginChange sends REDLOCK MASTERS without waiting for the reply.
func beginChange(t *testing.T, p *harness.Proxy, words ...string) {
	t.Helper()
	c := dial(t, p.Addr)
	c.Queue(append([]string{"REDLOCK", "MASTERS"}, words...)...)
	noError(t, c.Flush())
}

func TestLossDuringAddBesideTheLastRelease(t *testing.T) {
	t.Parallel()
	m := changeSite(t, 3)
	p, old := startBeforeChange(t, binary, m.addrs()), startBeforeChange(t, releasedBinary(t, harness.LastRelease), m.addrs())
	beginChange(t, old, "ADD", m[3].Addr())
	waitRecords(t, m[:3], `"epoch":1`)
	m[0].Kill()
	wantLockKept(t, old, p)
}

func TestLossDuringRefillBesideTheLastRelease(t *testing.T) {
	t.Parallel()
	m := changeSite(t, 5)
	p, old := startBeforeChange(t, binary, m.addrs()), startBeforeChange(t, releasedBinary(t, harness.LastRelease), m.addrs())
	beginChange(t, p, "REMOVE", m[4].Addr())
	waitRecords(t, m[:1], "restoring")
	m[3].Kill()
	wantLockKept(t, old, p)
}

func TestRollbackKeepsSealedRecords(t *testing.T) {
	t.Parallel()
	m, released := changeSite(t, 4), releasedBinary(t, harness.LastRelease)
	addrs, network := m.addrs(), &breaker{trigger: `"epoch":1`}
	addrs[1] = network.listen(t, addrs[1])
	p, old := startBeforeChange(t, binary, addrs), startBeforeChange(t, released, addrs)
	change(t, p.Addr, "REMOVE", m[3].Addr())
	waitRecords(t, m[3:4], `"change":"left-`)
	wantLockKept(t, old, p)
	p.Kill()
	old.Kill()

	old = startProgram(t, released, m[:4].addrs())
	awaitStatus(t, old, "3 of 3 masters vote", "no member")
	m[0].Kill()
	wantLockKept(t, old)
}
