package e2e

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestUpgradeAndRollbackKeepPins(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepPins)
}

// keepPins lets the reader copy, extend and release a lock that the writer has pinned. A pin moves
// the expiry of the lock and of its companion key. The grant ID is valid only while both agree.
func keepPins(t *testing.T, writer, reader string) {
	const companion = "redlock-proxy:{redlock}:g:lock"
	m := startMasters(t, 3)
	granter, pinner := startReady(t, writer, m), startReady(t, writer, m)
	m[2].Kill() // a unanimous grant needs no pin
	expect(t, dial(t, granter.Addr), "+OK", acquire("lock", "mine", lockTTL)...)
	granter.Kill()
	master := dial(t, m[0].Addr())
	id, granted := on(t, master, "GET", companion), number(t, on(t, master, "PEXPIRETIME", "lock"))
	expect(t, dial(t, pinner.Addr), `"mine"`, "GET", "lock")
	pinner.Kill()
	for _, key := range []string{"lock", companion} {
		if got := number(t, on(t, master, "PEXPIRETIME", key)) - granted; got != 1 {
			t.Fatalf("the read moved the expiry of %s by %d ms, want 1", key, got)
		}
	}

	noError(t, m[2].Start())
	p := startReady(t, reader, m)
	waitVoting(t, p, m[2])
	waitReply(t, m, id, "GET", companion)
	m[0].Kill() // the quorum now needs the copy
	c := dial(t, p.Addr)
	expect(t, c, "$-1", acquire("lock", "rival", lockTTL)...)
	expect(t, c, ":1", extend("lock", "mine", longTTL)...)
	expect(t, c, ":1", release("lock", "mine")...)
	waitReply(t, m[1:], ":0", "EXISTS", "lock", companion)
}
