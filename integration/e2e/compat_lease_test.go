package e2e

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestUpgradeAndRollbackKeepLeasesOfAWithdrawal(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepLeasesOfAWithdrawal)
}

// keepLeasesOfAWithdrawal lets the reader release and renew long locks whose finite horizons the writer has marked.
func keepLeasesOfAWithdrawal(t *testing.T, writer, reader string) {
	const hour = "3600000"
	m := startMasters(t, 3, persistent...)
	p, other := startReady(t, writer, m, "--consensus-keys", "*"), startReady(t, reader, m)
	c, beside := dial(t, p.Addr), dial(t, other.Addr)
	expect(t, c, "+OK", acquire("older", "mine", "600000")...)
	waitReply(t, m, ":1", "HEXISTS", "older", "accepted")
	withdrawLast(t, m, p, other)

	for _, key := range []string{"own", "handed", "renewed", "held"} {
		expect(t, c, "+OK", acquire(key, "mine", hour)...)
		awaitRecordTTL(t, m[:2], key, 3400, 3700)
	}
	expect(t, c, ":1", extend("older", "mine", hour)...)
	expect(t, c, ":1", release("own", "mine")...)
	awaitRecordTTL(t, m[:2], "own", -2, 60)
	p.Kill()

	expect(t, beside, ":1", release("handed", "mine")...)
	awaitRecordTTL(t, m[:2], "handed", -2, 60)
	expect(t, beside, ":1", release("older", "mine")...)
	awaitRecordTTL(t, m[:2], "older", 400, 900)
	expect(t, beside, ":1", extend("renewed", "mine", "7200000")...)
	awaitRecordTTL(t, m[:2], "renewed", 7000, 7300)

	noError(t, m[2].Start())
	waitVoting(t, other, m[2])
	m[0].Kill()
	expect(t, beside, ":0", "EXISTS", "older", "own", "handed")
	for _, key := range []string{"renewed", "held"} {
		expect(t, beside, "$-1", acquire(key, "rival", hour)...)
		expect(t, beside, ":1", release(key, "mine")...)
	}
}
