package integration

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// Release 0.7.0 does not mark finite horizons, but must honor their marks.
func TestRollbackKeepsLeasesOfAWithdrawal(t *testing.T) {
	t.Parallel()
	const hour = "3600000"
	m := startMasters(t, 3, persistent...)
	p, old := startReady(t, binary, m, "--consensus-keys", "*"), startReady(t, releasedBinary(t, harness.LastRelease), m)
	c, beside := dial(t, p.Addr), dial(t, old.Addr)
	expect(t, c, "+OK", acquire("older", "mine", "600000")...)
	waitReply(t, m, ":1", "HEXISTS", "older", "accepted")
	withdrawLast(t, m, p, old)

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
	waitVoting(t, old, m[2])
	m[0].Kill()
	expect(t, beside, ":0", "EXISTS", "older", "own", "handed")
	for _, key := range []string{"renewed", "held"} {
		expect(t, beside, "$-1", acquire(key, "rival", hour)...)
		expect(t, beside, ":1", release(key, "mine")...)
	}
}
