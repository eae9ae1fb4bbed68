package e2e

import (
	"net/http"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func lockKeyFlags(backend *harness.Redis) []string {
	return []string{"--data", backend.Addr(), "--lock-keys", "lock:*"}
}

func awaitPhase(t *testing.T, p *harness.Proxy, phase string) {
	t.Helper()
	awaitTextInReply(t, p.Addr, "migration_phase:"+phase, "INFO", "redlock")
}

// expectHeld expects that each proxy denies lock:held to a rival, and extends it for its holder.
func expectHeld(t *testing.T, proxies ...*harness.Proxy) {
	t.Helper()
	for _, p := range proxies {
		c := dial(t, p.Addr)
		expect(t, c, "$-1", acquire("lock:held", "rival", lockTTL)...)
		expect(t, c, ":1", extend("lock:held", "mine", lockTTL)...)
	}
}

// startWaitingMove returns a proxy of the last release, whose move without CARRY waits for lock:held.
func startWaitingMove(t *testing.T, m masters, backend *harness.Redis, to string) *harness.Proxy {
	t.Helper()
	old := startReady(t, releasedBinary(t, harness.LastRelease), m, lockKeyFlags(backend)...)
	if to == "MASTERS" {
		noError(t, moved(t, old.Addr, "DATA"))
	}
	expect(t, dial(t, old.Addr), "+OK", acquire("lock:held", "mine", lockTTL)...)
	expectPart(t, do(t, old.Addr, "REDLOCK", "MOVE", to), "Not yet migrated")
	return old
}

func TestUpgradeCompletesAMoveWithoutCarry(t *testing.T) {
	t.Parallel()
	for _, to := range []string{"MASTERS", "DATA"} {
		t.Run(to, func(t *testing.T) {
			t.Parallel()
			m, backend := startMasters(t, 3), startBackend(t)
			old := startWaitingMove(t, m, backend, to)
			expect(t, dial(t, old.Addr), "+OK", acquire("lock:new", "mine", lockTTL)...)
			p := startUnreadyProxy(t, m.addrs(), lockKeyFlags(backend)...)
			awaitPhase(t, p, strings.ToLower(to))
			expectHeld(t, p, old)
			expect(t, dial(t, p.Addr), ":1", release("lock:new", "mine")...)
		})
	}
}

func TestUpgradeSaysWhyItCannotCompleteAMoveWithoutCarry(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	for name, tt := range map[string]struct {
		remedy func(t *testing.T, p *harness.Proxy, direct *harness.Conn)
		phase  string
	}{
		"the client leaves": {func(t *testing.T, _ *harness.Proxy, direct *harness.Conn) { noError(t, direct.Close()) }, "masters"},
		"a reversal":        {func(t *testing.T, p *harness.Proxy, _ *harness.Conn) { noError(t, moved(t, p.Addr, "DATA")) }, "data"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, backend := startMasters(t, 3), startBackend(t)
			old, direct := startWaitingMove(t, m, backend, "MASTERS"), dial(t, backend.Addr())
			expect(t, direct, `"mine"`, "GET", "lock:held")
			p := startUnreadyProxy(t, m.addrs(), lockKeyFlags(backend)...)
			awaitReplyParts(t, p, "REDLOCK STATUS", "a move without CARRY", "REDLOCK MOVE has failed", "uses the data backend directly")
			expectPart(t, do(t, p.Addr, acquire("lock:held", "rival", lockTTL)...), "-UNAVAILABLE redlock-proxy: locks are migrating")
			expectPart(t, do(t, p.Addr, "SET", "page", "1"), "+OK")
			if code, body, err := p.Get("/readyz"); err != nil || code != http.StatusServiceUnavailable {
				t.Errorf("/readyz: got %d, %q, %v; want a proxy that stops the rollout", code, body, err)
			}
			expectHeld(t, old)

			tt.remedy(t, p, direct)
			awaitPhase(t, p, tt.phase)
			expectHeld(t, p, old)
		})
	}
}

func TestLastReleaseServesAndCompletesEveryPhase(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	for phase, tt := range map[string]struct {
		completed        []string
		unfinished, next string
	}{
		"to_data":    {nil, "DATA", "DATA"},
		"data":       {[]string{"DATA"}, "", "MASTERS CARRY"},
		"to_masters": {[]string{"DATA"}, "MASTERS", "MASTERS"},
		"masters":    {[]string{"DATA", "MASTERS"}, "", "DATA CARRY"},
	} {
		t.Run(phase, func(t *testing.T) {
			t.Parallel()
			m, backend := startMasters(t, 3), startBackend(t)
			p := startProxy(t, m, lockKeyFlags(backend)...)
			expect(t, dial(t, p.Addr), "+OK", acquire("lock:held", "mine", lockTTL)...)
			for _, to := range tt.completed {
				noError(t, moved(t, p.Addr, to))
			}
			if tt.unfinished != "" {
				leaveUnfinished(t, m, backend, tt.unfinished)
			}
			old := startReady(t, releasedBinary(t, harness.LastRelease), m, lockKeyFlags(backend)...)
			awaitPhase(t, old, phase)
			expectHeld(t, old, p)
			p.Kill()
			awaitReplyParts(t, old, "REDLOCK MOVE "+tt.next, "Locks are on")
			expectHeld(t, old)
		})
	}
}

// The two releases start a new quorum in different phases.
func TestReleasesShareANewQuorumOnABackendWithLocks(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, func(t *testing.T, founder, other string) {
		m, backend := startMasters(t, 3), startBackend(t)
		do(t, backend.Addr(), acquire("lock:held", "mine", lockTTL)...)
		first, second := startReady(t, founder, m, lockKeyFlags(backend)...), startReady(t, other, m, lockKeyFlags(backend)...)
		awaitPhase(t, second, "data")
		expectHeld(t, first, second)
		first.Kill()
		awaitReplyParts(t, second, "REDLOCK MOVE MASTERS CARRY", "Locks are on the masters")
		expectHeld(t, second)
	})
}
