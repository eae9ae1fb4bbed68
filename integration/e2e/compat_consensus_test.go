package e2e

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestUpgradeAndRollbackKeepConsensusKeys(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepConsensusKeys)
}

// keepConsensusKeys lets the reader serve locks that the writer has granted in the register, together with
// their fencing tokens. They are not part of format4State, because only a flag creates them.
func keepConsensusKeys(t *testing.T, writer, reader string) {
	m := startMasters(t, 3)
	p := startReady(t, writer, m, "--consensus-keys", "*")
	locks := []regrantedLock{{key: "leader"}, {key: "{tag}:leader"}}
	for i := range locks {
		l := &locks[i]
		l.last = number(t, do(t, p.Addr, "REDLOCK", "LOCK", l.key, "mine", lockTTL))
	}
	awaitStoredAs(t, m, "leader", storedInRegister)
	p.Kill()

	with, without := startReady(t, reader, m, "--consensus-keys", "*"), startReady(t, reader, m)
	for _, l := range locks {
		for _, p := range []*harness.Proxy{with, without} {
			c := dial(t, p.Addr)
			expect(t, c, "$-1", acquire(l.key, "rival", lockTTL)...)
			expect(t, c, ":1", extend(l.key, "mine", longTTL)...)
			l.verify(t, p)
		}
		l.regrant(t, with, without)
	}
}
