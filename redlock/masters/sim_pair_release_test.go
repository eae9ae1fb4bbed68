package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/resp/keyspace"
)

// A master skips a release of two keys if one of them is frozen, so the number of deleted
// copies does not show whether the client held the lock.

// lockPairWithout takes the episode's two keys through proxy 0, and removes one master's copies.
func (e *episode) lockPairWithout(master int) {
	e.on(0).mustApply(0, e.onPair(lockSwap(e.key, "1")))
	e.at(5, e.masters[master].miss)
	e.verify = func() { e.mustApply(0, e.onPair(lockSwap(e.key, "2"))) }
}

// releasePair is the holder's release.
func (e *episode) releasePair(proxy int, mayFail bool) {
	e.on(proxy).swap("release", e.onPair(unlockSwap(e.key, "1")), func(out redlock.Outcome, ok bool) {
		if !out.Applied && (ok || !mayFail) {
			e.fault("the holder's release answered %+v", out)
		}
	})
}

// pairFrozenBetweenRounds adopts one key after the release has read its target. A slow master
// then keeps the other key from being adopted.
func pairFrozenBetweenRounds(e *episode) {
	e.lockPairWithout(0)
	e.at(10, func() {
		for i, l := range e.proxies[1].links {
			l.back = e.now + millis([]int{10, 5, 5}[i])
		}
		e.releasePair(1, false)
	})
	e.at(11, func() { e.proxies[2].keys.Do(scriptTask("STRLEN " + e.key)) })
	e.at(18, func() { e.block(1, 2, 20) })
}

// pairDeletedBySlowMaster has one of the lock's two masters skip the release, and the other
// answer it late.
func pairDeletedBySlowMaster(e *episode) {
	e.lockPairWithout(2)
	e.at(10, func() {
		e.freezeOn(0)
		e.proxies[0].links[1].back = e.now + millis(20)
		e.releasePair(0, true)
	})
}

// uniquePairInRegister releases a lock that the register granted, while one master is slow.
func uniquePairInRegister(e *episode) {
	e.useUniqueTokens(true)
	e.on(0).script([]string{"INCR " + e.key, "DEL " + e.key}, func([]keyspace.Reply, bool) {
		e.mustApply(0, e.onPair(lockSwap(e.key, "1")))
	})
	e.at(30, func() {
		e.block(0, 2, e.lateMs())
		e.releasePair(0, false)
	})
}

// pairReleasedWhileMasterHangs has one master skip the release and another apply it. The copies that
// are left must not block the keys until the third answers.
func pairReleasedWhileMasterHangs(e *episode) {
	e.on(0).mustApply(0, e.onPair(lockSwap(e.key, "1")))
	e.at(10, func() {
		e.freezeOn(0)
		e.stallMasters(millis(never), 2)
		e.releasePair(0, false)
	})
	e.at(700, func() {
		if e.pending > 0 {
			e.fault("the release still waits for the silent master")
		}
		e.mustApply(0, e.onPair(lockSwap(e.key, "2")))
	})
}

// pairSkippedByAQuorum has two masters skip the release, but show both targets. The third answers late,
// and the register then misses one of the first two.
func pairSkippedByAQuorum(e *episode) {
	e.on(0).mustApply(0, e.onPair(lockSwap(e.key, "1")))
	e.at(10, func() {
		e.freezeOn(0)
		e.freezeOn(1)
		e.delayAnswers(0, 200, 2)
		e.releasePair(0, false)
	})
	e.at(15, func() { e.block(0, 0, 300) })
	e.verify = func() { e.mustApply(0, e.onPair(lockSwap(e.key, "2"))) }
}

func TestPairReleaseBesideFreeze(t *testing.T) {
	for name, scene := range map[string]func(*episode){
		"frozen between its rounds": pairFrozenBetweenRounds,
		"deleted by a slow master":  pairDeletedBySlowMaster,
		"while a master hangs":      pairReleasedWhileMasterHangs,
		"skipped by a quorum":       pairSkippedByAQuorum,
		"unique token":              uniquePairInRegister,
	} {
		t.Run(name, func(t *testing.T) { checkSeeds(t, 4, keyspaceScene(scene)) })
	}
}
