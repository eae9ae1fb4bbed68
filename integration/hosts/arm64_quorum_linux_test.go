package hosts

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// arm64Binary returns a program that starts an emulated arm64 proxy.
func arm64Binary(t *testing.T) string {
	t.Helper()
	program, err := harness.BuildArm64(root, t.TempDir())
	must(t, err)
	return program
}

func TestMixedArchitecturesHonorEachOthersLocks(t *testing.T) {
	tier.Set(t, tier.Arm64)
	arm64 := arm64Binary(t)
	t.Run("amd64 first", func(t *testing.T) { shareMasters(t, binary, arm64) })
	t.Run("arm64 first", func(t *testing.T) { shareMasters(t, arm64, binary) })
}

// shareMasters lets the first program bootstrap the quorum, and the second resynchronize it alone.
func shareMasters(t *testing.T, firstProgram, secondProgram string) {
	c := startMasters(t, redis7)
	first, second := c.addProxy(t, firstProgram), c.addProxy(t, secondProgram)
	l := &ledger{}
	// Each call continues the fencing tokens and the counter of the one before.
	writeThenAudit := func(writers ...*proxy) {
		tr := startTraffic(t, l, writers...)
		tr.awaitProgress(t)
		tr.stop()
		l.audit(t, first)
		l.audit(t, second)
	}
	writeThenAudit(first)
	writeThenAudit(second)
	writeThenAudit(first, second)

	// After this loop, every copy of every key is one that the second proxy has written.
	first.Kill()
	for _, m := range c.masters {
		awaitOKToStop(t, second)
		m.Kill()
		c.restartEmpty(t, m, second)
	}
	first.boot(t)
	awaitVotes(t, len(c.masters), first)
	writeThenAudit(first)
	writeThenAudit(second)
	t.Log(l)
}
