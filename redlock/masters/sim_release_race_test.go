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

// releaseAimedAtLeftover has a release with a stale hint delete the last copy of an earlier grant,
// which is frozen. Only the slow master can show that this was not the lock.
func releaseAimedAtLeftover(e *episode) {
	e.succeeds(0, 1, "the first acquire", lockSwap(e.key, "1"))
	e.at(5, func() { e.masters[1].miss(); e.masters[2].miss() })
	e.succeeds(10, 0, "the second acquire", lockSwap(e.key, "1"))
	e.at(15, func() { e.freezeOn(0); e.delayAnswers(1, 200, 2) })
	e.on(1).mustApply(16, unlockSwap(e.key, "1"))
	e.verify = func() { e.checkFree(e.key) }
}

func TestReleaseAimedAtALeftoverWaitsForTheLastVote(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(releaseAimedAtLeftover))
}

// releaseBesideMissedExtension has the register adopt a lock after its release has reached only m1.
// m2 has missed the extension. With that copy's expiry, the lock would end before the release has
// finished, which would then answer 0, or delete the next holder of the token.
func releaseBesideMissedExtension(e *episode) {
	acquire, released := lockSwap(e.key, "1"), false
	acquire.Absent.TTL = 300
	e.on(0).mustApply(0, acquire)
	e.at(10, func() { e.cut(0, 2, never) })
	e.mustApply(20, extendSwap(e.key, "1"))
	e.at(30, func() {
		e.block(0, 0, 600)
		e.swap("release", unlockSwap(e.key, "1"), func(out redlock.Outcome, _ bool) { released = out.Applied })
	})
	e.at(40, func() {
		e.proxies[1].keys.Do(scriptTask("STRLEN " + e.key))
	})
	e.at(500, func() {
		e.on(2).swap("acquire", lockSwap(e.key, "1"), func(out redlock.Outcome, _ bool) {
			e.verify = func() {
				e.get(e.key, func(value string) {
					if !released || out.Applied != (value == "1") {
						e.fault("released: %v; acquired again: %v; the key holds %q", released, out.Applied, value)
					}
				})
			}
		})
	})
}

func TestAdoptionDuringAReleaseKeepsTheExtension(t *testing.T) {
	checkSeeds(t, 8, keyspaceScene(releaseBesideMissedExtension))
}
