package masters

import (
	"testing"

	"redlock-proxy/redlock/internal/rules"
)

// releaseDuringReconnect releases a unique token while master 1 is disconnected, and before the
// acquire has reached master 0. Master 1 is back before the release is decided.
func releaseDuringReconnect(e *episode) {
	e.useUniqueTokens(true)
	e.block(0, 0, 100)
	e.on(0).mustApply(0, lockSwap(e.key, "1"))
	e.at(10, func() {
		links := e.proxies[2].links
		links[1].fail()
		links[0].back = e.now + millis(300)
		e.on(2).mustApply(0, unlockSwap(e.key, "1"))
	})
	e.verify = func() { e.checkFree(e.key) }
}

func TestReleaseReachesAMasterThatHasReconnected(t *testing.T) {
	run := keyspaceScene(releaseDuringReconnect)
	checkSeeds(t, 4, run)
	firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Overtaken: true}) })
}
