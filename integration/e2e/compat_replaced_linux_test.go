package e2e

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestReplacedProxyBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, dropAbandonedRelease)
}

// dropAbandonedRelease pauses one version, which must learn from the other that it was replaced.
func dropAbandonedRelease(t *testing.T, replaced, successor string) {
	m, lock := startMasters(t, 3), reusedLocks["token"]
	paused, other := startReady(t, replaced, m), startReady(t, successor, m)
	abandoned, next := dial(t, paused.Addr), dial(t, other.Addr)
	expect(t, abandoned, lock.granted, lock.acquire("job", "me")...)

	suspendProxy(t, paused)
	sendOnly(t, abandoned, lock.release("job"))
	_ = abandoned.Close()
	lock.lockAgain(t, next, "job")
	serveInPlace(t, other)
	paused.Thaw()

	awaitReplacedConnections(t, paused, 1)
	lock.wantHeld(t, next, "job")
	waitLog(t, paused, replacedLog)
}
