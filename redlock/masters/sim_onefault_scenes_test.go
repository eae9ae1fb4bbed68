package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

// These scenes are single faults that no client may notice.

// releaseAsMasterJoins releases a bare majority, whose votes arrive after the quorum has grown. The
// key is frozen by then, so the register finishes the release.
func releaseAsMasterJoins(e *episode) {
	e.on(0).mustApply(0, lockSwap(e.key, "a"))
	e.at(10, func() {
		e.masters[2].miss()
		e.delayAnswers(0, 100, 0, 1, 2)
		e.swap("release", unlockSwap(e.key, "a"), func(out redlock.Outcome, _ bool) {
			if !out.Applied {
				e.fault("the holder's release answered %+v", out)
			}
		})
	})
	e.at(15, func() { e.proxies[1].keys.Do(scriptTask("INCR " + e.key)) })
	e.at(20, e.addMaster)
}

func (e *episode) addMaster() {
	e.one.proxy = e.proxies[0]
	e.one.runChanges([]SetChange{{Add: e.one.spare()}})
}

// watchedDeleteAsMasterJoins has the votes for a DEL under WATCH arrive after the change.
func watchedDeleteAsMasterJoins(e *episode) {
	e.on(0).mustApply(0, lockSwap(e.key, "a"))
	e.at(5, func() {
		e.swap("WATCH", redlock.Swap{Key: []byte(e.key), Shows: true}, func(seen redlock.Outcome, _ bool) {
			exec := unlockSwap(e.key, "a")
			exec.ID, exec.TTLAtMost = seen.State.ID, seen.State.Longest+1000
			e.delayAnswers(0, 100, 0, 1, 2)
			e.mustApply(0, exec)
		})
	})
	e.at(20, e.addMaster)
	e.verify = func() { e.checkFree(e.key) }
}

// rivalsWhileMasterHangs has two proxies split the promises of m0 and m1, while m2 is silent.
func rivalsWhileMasterHangs(e *episode) {
	e.stallMasters(millis(5000), 2)
	for proxy := range 2 {
		e.block(proxy, 1-proxy, 2)
		e.on(proxy).script([]string{"INCR " + e.key}, func([]keyspace.Reply, bool) {})
	}
	e.at(700, func() {
		if e.pending > 0 {
			e.fault("%d writes still wait for the silent master", e.pending)
		}
	})
}

// rivalsKeepTwoMasters has two contenders give way late, because each waits for a silent master.
func rivalsKeepTwoMasters(e *episode) {
	e.masters[0].set(e.key, []byte("b"), 700)
	e.masters[1].set(e.key, []byte("c"), 700)
	e.mustApply(0, lockSwap(e.key, "a"))
}

// pairReleasedHalfCompleted releases two keys without m2, while m1 has got only one of them.
func pairReleasedHalfCompleted(e *episode) {
	e.masters[1].set(e.key, []byte("rival"), 200)
	e.on(0).mustApply(0, e.onPair(lockSwap(e.key, "1")))
	e.at(20, e.one.killMaster)
	e.at(25, func() { e.releasePair(1, false) })
	e.verify = func() { e.checkFree(e.key + "b") }
}

// pairReleasedBeforeVouching has m1 skip a release because of a freeze, while the granting proxy does
// not hear m2, which applies it.
func pairReleasedBeforeVouching(e *episode) {
	e.masters[0].set(e.key, []byte("rival"), 5000)
	e.masters[0].set(e.key+"b", []byte("rival"), 5000)
	e.on(0).mustApply(0, e.onPair(lockSwap(e.key, "1")))
	e.at(5, func() {
		e.block(0, 2, 1500)
		e.delayAnswers(1, 5, 0, 1, 2)
		e.releasePair(1, false)
	})
	e.at(7, func() {
		e.masters[0].miss()
		e.freezeOn(0)
		e.freezeOn(1)
	})
	e.once(func() bool { return e.count.handovers > 0 }, func() { e.delayAnswers(1, 400, 1) })
	e.verify = func() { e.checkFree(e.key) }
}

// offerReadAfterRelease has a client read an offer that has crossed the release, so that it is no
// longer provisional. Then the releasing proxy and m2 fail.
func offerReadAfterRelease(e *episode) {
	e.masters[0].set(e.key, []byte("rival"), 25)
	e.on(0).mustApply(0, lockSwap(e.key, "a"))
	e.at(20, func() { e.block(0, 0, 20); e.delayAnswers(0, 30, 0) })
	e.at(30, func() { e.on(1).mustApply(0, unlockSwap(e.key, "a")) })
	e.at(45, func() { e.checkFree(e.key) })
	e.at(100, func() {
		e.one.proxy = e.proxies[1]
		singleFaults["host"](e.one)
	})
	e.verify = func() { e.on(0).checkFree(e.key) }
}

// pairReleasedByStaleHint has a release name the previous grant of its token, which only m2 still has.
// The present grant is frozen on m0.
func pairReleasedByStaleHint(e *episode) {
	e.on(1).mustApply(0, e.onPair(lockSwap(e.key, "1")))
	e.at(5, func() {
		e.block(0, 2, 30)
		e.releasePair(0, false)
	})
	e.mustApply(10, e.onPair(lockSwap(e.key, "1")))
	e.at(15, func() {
		e.freezeOn(0)
		e.releasePair(1, false)
	})
	e.verify = func() { e.checkFree(e.key) }
}

func TestSimulatedSingleFaults(t *testing.T) {
	for name, scene := range map[string]func(*episode){
		"release as a master joins":     releaseAsMasterJoins,
		"EXEC as a master joins":        watchedDeleteAsMasterJoins,
		"pair released by a stale hint": pairReleasedByStaleHint,
		"pair released half completed":  pairReleasedHalfCompleted,
		"pair released before vouching": pairReleasedBeforeVouching,
		"offer read after its release":  offerReadAfterRelease,
		"rivals keep two masters":       rivalsKeepTwoMasters,
		"rivals while a master hangs":   rivalsWhileMasterHangs,
	} {
		t.Run(name, func(t *testing.T) {
			c := runSchedules(t, 2, func(seed uint64) *sim { return stagedFault(scene)(seed, rules.Off{}) })
			if len(c.failures) > 0 {
				t.Errorf("got %v, want no failure", c.failures)
			}
		})
	}
}

// acquireBesideItsOwnAttempt repeats an acquire whose votes came after its TTL. The first attempt has
// been extended, so it survives its rollback and refuses the second. A pipelined command rules out a
// third attempt, and only the register can tell that the client holds the lock.
func acquireBesideItsOwnAttempt(e *episode) {
	acquire := lockSwap(e.key, "a")
	acquire.Absent.TTL = 100
	e.delayAnswers(0, 300, 0, 1, 2)
	op := e.on(0).swap("acquire", acquire, func(out redlock.Outcome, _ bool) {
		if !out.Applied || e.count.handovers != 1 {
			e.fault("got %+v after %d handovers, want a grant from the register", out, e.count.handovers)
		}
	})
	e.succeeds(5, 1, "the extend", extendSwap(e.key, "a"))
	e.at(290, func() { e.isolate(0, 30) })
	e.at(310, op.Follow)
}

func TestSimulatedAcquireBesideItsOwnAttempts(t *testing.T) {
	checkSeeds(t, 2, keyspaceScene(acquireBesideItsOwnAttempt))
}
