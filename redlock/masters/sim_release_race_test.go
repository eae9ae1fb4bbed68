package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// releaseDuringReconnect releases a unique token while master 1 is disconnected, and before the
// acquire has reached master 0. Master 1 is back before the release is decided, which
// leaves no time to repeat it before the reply.
func releaseDuringReconnect(e *episode) {
	e.useUniqueTokens(true)
	e.block(0, 0, 100)
	e.on(0).mustApply(0, lockSwap(e.key, "1"))
	e.at(10, func() {
		links := e.proxies[2].links
		links[1].fail()
		links[0].back = e.now + e.timeout() - e.cfg.times().Resend()
		e.on(2).mustApply(0, unlockSwap(e.key, "1"))
	})
	e.verify = func() { e.checkFree(e.key) }
}

func TestReleaseReachesAMasterThatHasReconnected(t *testing.T) {
	run := keyspaceScene(releaseDuringReconnect)
	checkSeeds(t, 4, run)
	firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Overtaken: true}) })
}

// releaseAimedAtContender has a release follow a contender's attempt with the same token, and delete
// its only copy, which is frozen. Only the slow master can show that this was not the lock.
func releaseAimedAtContender(e *episode) {
	e.on(0).mustApply(0, lockSwap(e.key, "1"))
	e.at(10, func() {
		e.masters[0].del(e.key)
		e.proxies[1].links[2].back = e.now + millis(200)
		e.on(1).swap("acquire", lockSwap(e.key, "1"), func(redlock.Outcome, bool) {})
	})
	e.at(15, func() { e.freezeOn(0) })
	e.mustApply(16, unlockSwap(e.key, "1"))
}

func TestReleaseAimedAtAContenderWaitsForTheLastVote(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(releaseAimedAtContender))
}
