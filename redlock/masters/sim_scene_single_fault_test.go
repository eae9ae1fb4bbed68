package masters

import (
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file has the scenes of the single-fault simulation. The first ones reproduce its expected failures.

// stagedFault returns a single-fault schedule on three nearby masters, in which a scene takes m2 away.
// The proxies in the slots old are of release 0.12.0.
func stagedFault(scene func(*episode), old ...int) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		f := newOneFault(4*seed, off, old...)
		f.master, f.begins, f.isStaged = f.masters[2], f.now, true
		clear(f.apart[:])
		f.begin(scene)
		return f.finish(f.cfg.length + 2*longestHold + f.calmDown())
	}
}

// unheardWinner cuts a link just after m2 has granted the lock, while m1 keeps a rival's copy. The
// client finds its token through the other proxy, and keeps the lock although its acquire fails.
func unheardWinner(e *episode) {
	e.masters[1].set(e.key, []byte("rival"), 5000)
	e.on(0).swap("acquire a", lockSwap(e.key, "a"), func(redlock.Outcome, bool) {}).HangUp()
	e.block(0, 2, 3000)
	e.at(10, func() {
		e.on(1).get(e.key, func(token string) { e.one.noteSeen(e.key, redlock.State{Value: []byte(token)}) })
	})
	e.at(6000, func() {
		e.swap("acquire", lockSwap(e.key, "b"), func(out redlock.Outcome, _ bool) {
			if out.Applied {
				e.fault("%s has two holders", e.key)
			}
		})
	})
}

// denialByYielder has such an attempt deny an acquire, whose client reads the key after the rollback.
func denialByYielder(e *episode) {
	e.masters[1].set(e.key, []byte("rival"), 100)
	e.delayAnswers(0, 20, 2)
	e.on(0).swap("acquire a", lockSwap(e.key, "a"), func(redlock.Outcome, bool) {}).Follow()
	e.at(4, func() {
		e.delayAnswers(1, 5, 0, 2)
		e.AfterFunc(millis(1), func() { e.cut(0, 2, 3000) })
		r := newRace(e.on(1))
		r.trying = 1
		r.tryAndRead("b")
	})
}

// renewalAfterLateOffer stops m2 after a grant, while m1 keeps a rival's copy beyond the deadline.
func renewalAfterLateOffer(e *episode) {
	r := newRace(e)
	r.renews = true
	e.masters[1].set(e.key, []byte("rival"), 1100)
	e.on(0).mustApply(0, r.acquireSwap("a"))
	e.at(10, e.masters[2].vanish)
	e.at(1200, func() { e.swap("renew", r.acquireSwap("a"), func(redlock.Outcome, bool) {}) })
}

// releaseBesideTwin releases a bare majority as m2 stops, while m1 has an attempt with the same token.
func releaseBesideTwin(e *episode) {
	e.block(1, 0, 50)
	e.block(1, 2, 50)
	e.on(1).swap("acquire", lockSwap(e.key, "1"), func(redlock.Outcome, bool) {})
	e.at(2, func() {
		e.on(0).swap("acquire", lockSwap(e.key, "1"), func(redlock.Outcome, bool) {
			e.masters[2].vanish()
			e.swap("release", unlockSwap(e.key, "1"), func(redlock.Outcome, bool) {})
		})
	})
}

// repairCrossesRelease has the second proxy's repair reach m0 after the first proxy's repair and a
// release, which is still on its way to m2 when use is called.
func repairCrossesRelease(e *episode, use func()) {
	e.on(0).mustApply(0, lockSwap(e.key, "a"))
	e.at(5, func() { e.on(1).get(e.key, func(string) {}) }) // so that its repair needs no pin
	e.at(10, func() {
		e.masters[0].miss()
		e.proxies[1].quorum.Heal([]byte(e.key))
	})
	e.at(60, func() { e.proxies[0].quorum.Heal([]byte(e.key)) })
	e.at(2000, func() { e.delayAnswers(1, 110, 1) })
	e.at(2100, func() {
		e.block(0, 2, 30)
		e.on(0).mustApply(0, unlockSwap(e.key, "a"))
	})
	e.at(2120, use)
}

// readMissesRelease reads such a lock while m1, which alone shows the release, answers too late.
func readMissesRelease(e *episode) {
	repairCrossesRelease(e, func() {
		e.delayAnswers(1, 100, 1)
		e.on(1).checkFree(e.key)
	})
}

func TestSimulatedReleasedTokenDoesNotReappear(t *testing.T) {
	withFreeKey := func(s redlock.Swap) redlock.Swap {
		s.And = []redlock.Part{{Key: []byte("free")}}
		return s
	}
	read := func(key string) redlock.Swap { return redlock.Swap{Key: []byte(key), Shows: true} }
	compare := func(key string) redlock.Swap {
		return redlock.Swap{Key: []byte(key), Token: []byte("a"), HasToken: true}
	}
	for name, command := range map[string]func(key string) redlock.Swap{
		"read":                   read,
		"comparison":             compare,
		"comparison of two keys": func(key string) redlock.Swap { return withFreeKey(compare(key)) },
		"extend":                 func(key string) redlock.Swap { return extendSwap(key, "a") },
		"extend of two keys":     func(key string) redlock.Swap { return withFreeKey(extendSwap(key, "a")) },
	} {
		t.Run(name, func(t *testing.T) {
			scene := func(e *episode) {
				repairCrossesRelease(e, func() {
					e.on(1).swap(name, command(e.key), func(out redlock.Outcome, ok bool) {
						if !ok || out.State.Kind != redlock.Absent {
							e.fault("a command has found the released lock: %+v", out)
						}
					})
				})
			}
			besideOldPeer := stagedFault(scene, 0)
			checkNoFailure(t, stagedFault(scene))
			checkNoFailure(t, besideOldPeer)
			wantViolation(t, besideOldPeer(1, rules.Off{Doubted: true}), "a command has found the released lock")
		})
	}
}

// checkNoFailure runs a few schedules with all rules, and accepts no expected failure.
func checkNoFailure(t *testing.T, run keyspaceSchedule) {
	t.Helper()
	if c := runSchedules(t, 4, func(seed uint64) *sim { return run(seed, rules.Off{}) }); len(c.failures) > 0 {
		t.Errorf("got %v, want no failure", c.failures)
	}
}

// A read that has heard every master in time is no late copy.
func TestLateCopyNeedsAMissingAnswer(t *testing.T) {
	scene := stagedFault(func(e *episode) { repairCrossesRelease(e, func() { e.on(1).checkFree(e.key) }) }, 0)
	wantViolation(t, scene(1, rules.Off{Doubted: true}), "is locked without a holder")
}

// Beside a peer of release 0.12.0, these scenes give a late copy and a stuck copy.
// If a copy ignores a trace that should refuse it, no check may accept the harm.
func TestSimulatedTraceKeepsAReleasedLockFree(t *testing.T) {
	for name, scene := range map[string]func(*episode){
		"repair":  readMissesRelease,
		"handoff": handoffAfterDividedRelease(lateWitness),
	} {
		t.Run(name, func(t *testing.T) {
			checkNoFailure(t, stagedFault(scene))
			wantViolation(t, stagedFault(scene)(1, rules.Off{Heeded: true}), "is locked without a holder")
		})
	}
}

// These are delays of a witness's answer in milliseconds. A handoff waits for only the first.
const (
	distantWitness = 120
	lateWitness    = 300
)

// handoffAfterDividedRelease extends a lock in one of two divided zones, and releases it in the other.
// When proxy 0 reaches m1 again, m0 answers first and still has the lock. The answer of m2 is delayed.
// If the handoff copies the lock to m1, a read keeps the copy from being taken back.
func handoffAfterDividedRelease(delay int) func(*episode) {
	return func(e *episode) {
		e.on(0).mustApply(0, lockSwap(e.key, "a"))
		e.at(10, func() {
			e.one.divides = true
			e.block(0, 1, 1100)
			e.block(1, 0, 1500)
		})
		e.mustApply(20, extendSwap(e.key, "a"))
		e.at(200, func() { e.on(1).mustApply(0, unlockSwap(e.key, "a")) })
		e.at(1100, func() {
			e.delayAnswers(0, delay, 2)
			copied := func() bool { return e.copiesOf([]byte(e.key), "a") == 2 }
			gone := func() bool { return e.copiesOf([]byte(e.key), "a") == 0 }
			e.once(func() bool { return copied() || gone() }, func() { e.on(0).get(e.key, func(string) {}) })
		})
		e.verify = func() { e.checkFree(e.key) }
	}
}

func TestSimulatedHandoffHearsEveryWitness(t *testing.T) {
	scene := stagedFault(handoffAfterDividedRelease(distantWitness), 1)
	checkNoFailure(t, scene)
	if s := scene(1, rules.Off{Unanimous: true}); s.count.failures[expected.StuckCopy] == 0 {
		t.Errorf("got %v without the rule, want a stuck copy", s.count.failures)
	}
}

// hostFailsInDiscard releases two keys of which one is frozen. The proxy and m2 fail when only one
// of the other masters has deleted the second key.
func hostFailsInDiscard(e *episode) {
	second := e.key + "b"
	both := func(swap redlock.Swap) redlock.Swap {
		part := swap.Part(0)
		part.Key = []byte(second)
		swap.And = []redlock.Part{part}
		return swap
	}
	e.on(0).mustApply(0, both(lockSwap(e.key, "a")))
	e.at(22, func() { e.proxies[0].keys.Do(scriptTask("STRLEN " + e.key)) })
	e.at(20, func() {
		e.delayAnswers(1, 10, 0, 1, 2)                  // the key is frozen between the release's two rounds
		e.at(9, func() { e.delayAnswers(1, never, 2) }) // so the release may have taken effect there
		e.on(1).swap("release", both(unlockSwap(e.key, "a")), func(redlock.Outcome, bool) {})
		e.once(func() bool { return e.one.attempts[second][0].discarded&0b11 != 0 }, func() {
			e.one.proxy = e.proxies[1]
			e.one.killProxy()
			for _, l := range e.one.proxy.links {
				l.killedFrom = l.generation + 1 // calls in flight are lost
			}
			e.one.killMaster()
			e.at(10, func() { e.on(0).swap("acquire", both(lockSwap(e.key, "b")), func(redlock.Outcome, bool) {}) })
		})
	})
}

// hostFailsBeforeRollback denies an acquire that only m0 has stored. Its proxy and m2 fail before the
// rollback arrives, and the holder then releases the lock.
func hostFailsBeforeRollback(e *episode) {
	e.block(0, 0, 5)
	e.on(0).mustApply(0, lockSwap(e.key, "a"))
	e.at(2, func() {
		e.delayAnswers(1, 10, 0)
		e.on(1).swap("acquire b", lockSwap(e.key, "b"), func(redlock.Outcome, bool) {})
	})
	e.at(8, func() {
		e.one.proxy = e.proxies[1]
		singleFaults["host"](e.one)
		e.on(0).mustApply(0, unlockSwap(e.key, "a"))
	})
	e.verify = func() { e.on(0).checkFree(e.key) }
}

func TestSimulatedDeniedAcquireGetsStuck(t *testing.T) {
	s := stagedFault(hostFailsBeforeRollback)(1, rules.Off{})
	if wantOnlyFailure(t, s, expected.OrphanedAttempt); s.count.harm[expected.OrphanedAttempt].harmed[harmStuck] != 1 {
		t.Errorf("got %v, want one stuck lock", s.count.harm)
	}
}

// TestSimulationOfOneFaultCatches checks that each expected failure still occurs.
func TestSimulationOfOneFaultCatches(t *testing.T) {
	for failure, run := range map[expected.Failure]keyspaceSchedule{
		expected.OrphanedAttempt:  oneFaultSchedule(singleFaults["host"], raceWorkload),
		expected.FrozenMajority:   oneFaultSchedule(singleFaults["restart empty"], pairWorkload),
		expected.DividedZones:     oneFaultSchedule(singleFaults["zones cut"], raceWorkload),
		expected.DeleteInChange:   oneFaultSchedule(singleFaults["add"], lockWorkload),
		expected.ShortLease:       oneFaultSchedule(singleFaults["restart empty"], shortLeases),
		expected.OrphanedDiscard:  stagedFault(hostFailsInDiscard),
		expected.LateCopy:         stagedFault(readMissesRelease, 0),
		expected.StuckCopy:        stagedFault(handoffAfterDividedRelease(lateWitness), 1),
		expected.LateCompletion:   stagedFault(renewalAfterLateOffer),
		expected.PinnedContender:  stagedFault(unheardWinner),
		expected.TiedContender:    racesInHungReplacement(pipelinedRace, 3),
		expected.FrozenContenders: racesInHungReplacement(pairWorkload, 2, 3),
		expected.SparedContender:  stagedFault(racesAtHungRemoval),
		expected.YieldedGrant:     stagedFault(denialByYielder),
		expected.AmbiguousRelease: stagedFault(releaseBesideTwin),
	} {
		t.Run(string(failure), func(t *testing.T) {
			for seed := range uint64(2 * catchSeeds) {
				s := run(seed, rules.Off{})
				if report(t, seed, s); s.count.failures[failure] > 0 || t.Failed() {
					return
				}
			}
			t.Error("it no longer occurs; delete the entry if it is fixed")
		})
	}
}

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
