package masters

import (
	"testing"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/replica"
)

// This file has the scenes of commands that continue in the register. See "Handover" in redlock/README.md.

// adoptedDuringSplitVote has INCR build on a SETNX that never hears of its second copy.
func adoptedDuringSplitVote(e *episode) {
	denied := false
	e.masters[2].set(e.key, []byte("stray"), 30_000)
	e.proxies[0].links[1].back = e.now + millis(e.lateMs())
	e.on(0).swap("SETNX", lockSwap(e.key, "100"), func(out redlock.Outcome, ok bool) { denied = ok && !out.Applied })
	e.at(5, func() { e.proxies[1].keys.Do(scriptTask("INCR " + e.key)) })
	e.verify = func() {
		e.get(e.key, func(value string) {
			if denied || value != "101" {
				e.fault("the counter is %q, and its SETNX was denied: %v", value, denied)
			}
		})
	}
}

// staleHintRetried retries a release in a stall. Its hint names an earlier grant of the token,
// which the register has adopted and released, but whose frozen copies are still there.
func staleHintRetried(e *episode) {
	released := false
	e.healthyFrom += e.cfg.times().Undecided(0)
	e.at(0, func() { e.on(0).swap("acquire", lockSwap(e.key, "1"), func(redlock.Outcome, bool) {}) })
	e.at(5, func() { e.on(1).script([]string{"DEL " + e.key}, func([]keyspace.Reply, bool) {}) })
	e.mustApply(15, lockSwap(e.key, "1"))
	e.at(25, func() {
		e.isolate(0, e.lateMs())
		e.on(0).swap("release", unlockSwap(e.key, "1"), func(out redlock.Outcome, _ bool) { released = out.Applied })
	})
	e.verify = func() {
		e.get(e.key, func(value string) {
			if released && value != "" {
				e.fault("the release answered 1, but the lock is still held")
			}
		})
	}
}

func TestRetriedReleaseWithStaleHint(t *testing.T) { checkSeeds(t, 4, keyspaceScene(staleHintRetried)) }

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

// hasEntry reports whether proxy 0 expects the episode's key in the register.
func (e *episode) hasEntry() bool {
	p := e.proxies[0]
	return grants.IsFrozen(p.register.Grants, []byte(e.key), p.Now())
}

// deleteCounter leaves the key absent and frozen, with an entry at proxy 0.
func (e *episode) deleteCounter(then func()) {
	e.on(0).script([]string{"INCR " + e.key, "DEL " + e.key}, func([]keyspace.Reply, bool) { e.at(10, then) })
}

// loseFreeze empties all masters, and calls then once they vote again. The entry is then wrong.
// It outlasts the delayed restart only because the wait is limited, and its proxy's machine pauses.
func (e *episode) loseFreeze(then func()) {
	e.healthyFrom = millis(8000)
	for _, p := range e.proxies {
		p.reconciler.maxWait = time.Second
	}
	e.deleteCounter(func() {
		for _, m := range e.masters {
			m.lose(m.restartEmpty)
		}
	})
	e.at(500, func() { e.proxies[0].stop(3 * time.Second) })
	e.at(7500, func() {
		if !e.bootstrapped() || !e.hasEntry() || e.masters[0].recordAt(e.key) != nil {
			e.fault("the scene needs voting masters without the freeze, and an entry")
		}
		then()
	})
}

// skipping checks that the commands which send starts through proxy 0 take no Redlock round.
func (e *episode) skipping(want bool, send func()) {
	rounds := &e.on(0).via.quorum.Stats.Rounds
	before := rounds.Load()
	if send(); (rounds.Load() == before) != want {
		e.fault("got %d Redlock rounds, want none: %v", rounds.Load()-before, want)
	}
}

// wrongEntry sends a command past Redlock to a lock that another proxy has granted there.
func wrongEntry(command func(key string) redlock.Swap, want redlock.Case, left string) func(*episode) {
	return func(e *episode) {
		e.loseFreeze(func() {
			e.on(1).wantRounds(lockSwap(e.key, "holder"), 1)
			e.at(10, func() {
				e.skipping(true, func() {
					e.swap("command", command(e.key), func(out redlock.Outcome, ok bool) {
						if !ok || out.Case != want {
							e.fault("got %+v, want case %v", out, want)
						}
						e.on(1).want(left)
						if left != "" {
							rivalAcquires(e)
						}
					})
				})
			})
		})
	}
}

// ownGrantEndsWrongEntry keeps a new lock out of the register.
func ownGrantEndsWrongEntry(e *episode) {
	e.loseFreeze(func() {
		e.on(0).wantRounds(lockSwap(e.key, "holder"), 1)
		e.at(10, func() { e.wantRounds(unlockSwap(e.key, "holder"), 1) })
	})
}

// releaseAfterStalledAcquire is a client that gives up on an acquire, and releases the lock over
// another connection.
func releaseAfterStalledAcquire(release func(key string) redlock.Swap) func(*episode) {
	return func(e *episode) {
		e.deleteCounter(func() {
			e.stallMasters(millis(200), 0, 1, 2)
			e.swap("acquire", lockSwap(e.key, "holder"), func(redlock.Outcome, bool) {})
			e.at(100, func() { e.swap("release", release(e.key), func(redlock.Outcome, bool) {}) })
		})
		e.verify = func() { e.want("") }
	}
}

// failureEndsEntry lets the next release reach the frozen copies again.
func failureEndsEntry(e *episode) {
	e.healthyFrom = millis(8000)
	e.deleteCounter(func() {
		e.cut(0, 1, 4000)
		e.cut(0, 2, 4000)
		e.script([]string{"INCR " + e.key}, func(_ []keyspace.Reply, ok bool) {
			if ok || e.now > millis(4000) || e.hasEntry() {
				e.fault("after the INCR: ok %v, entry %v; want neither", ok, e.hasEntry())
			}
		})
	})
}

// entryKeepsConnectionOrder holds a connection's next command back, and lets none overtake an earlier one.
// A command on two keys never skips its round.
func entryKeepsConnectionOrder(e *episode) {
	read := redlock.Swap{Key: []byte(e.key), Shows: true}
	e.deleteCounter(func() {
		e.skipping(true, func() {
			if op := e.swap("GET", read, func(redlock.Outcome, bool) {}); !op.Waiting() {
				e.fault("the next command need not wait")
			}
		})
		e.skipping(false, func() { e.swap("release", e.onPair(unlockSwap(e.key, "holder")), func(redlock.Outcome, bool) {}) })
		e.proxies[0].pipelines = true
		e.skipping(false, func() { e.want("") })
	})
}

func TestSimulatedEntriesOfFrozenKeys(t *testing.T) {
	read := func(key string) redlock.Swap { return redlock.Swap{Key: []byte(key), Shows: true} }
	del := func(key string) redlock.Swap {
		return redlock.Swap{Key: []byte(key), Other: redlock.Leaf{Effect: redlock.Delete}}
	}
	by := func(swap func(key, token string) redlock.Swap, token string) func(string) redlock.Swap {
		return func(key string) redlock.Swap { return swap(key, token) }
	}
	for name, scene := range map[string]func(*episode){
		"wrong, GET":             wrongEntry(read, redlock.CaseOther, "holder"),
		"wrong, DEL":             wrongEntry(del, redlock.CaseOther, ""),
		"wrong, extend":          wrongEntry(by(extendSwap, "holder"), redlock.CaseMine, "holder"),
		"wrong, release":         wrongEntry(by(unlockSwap, "holder"), redlock.CaseMine, ""),
		"wrong, rival's release": wrongEntry(by(unlockSwap, "rival"), redlock.CaseOther, "holder"),
		"wrong, own grant":       ownGrantEndsWrongEntry,
		"stalled acquire":        releaseAfterStalledAcquire(by(unlockSwap, "holder")),
		"stalled acquire, DEL":   releaseAfterStalledAcquire(del),
		"failure":                failureEndsEntry,
		"order":                  entryKeepsConnectionOrder,
	} {
		t.Run(name, func(t *testing.T) { checkSeeds(t, 8, keyspaceScene(scene)) })
	}
}

// holderWaitsForRivals has a holder's command wait in the register for nine seconds. One long hold
// stands for the rivals. Then the other proxy goes first, and sets the key to next if it is free.
func holderWaitsForRivals(ttl int64, command redlock.Swap, next, want string) keyspaceSchedule {
	const rivals = 9000
	return func(seed uint64, off rules.Off) *sim {
		command := command // schedules can run in parallel
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, skip: skips{scrub: true}})
		s.healthyFrom = millis(rivals) + 2*time.Second
		s.begin(func(e *episode) {
			lock := lockSwap(e.key, "1")
			lock.Absent.TTL = ttl
			e.on(1).mustApply(0, lock)
			e.at(20, func() { e.script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {}) })
			e.at(100, func() {
				for _, m := range e.masters {
					record := m.store.entries[replica.GroupOf(e.key)].record
					record.Held = m.micros() + millis(rivals).Microseconds()
					record.Promised.Proxy = 1
				}
				command.Key = []byte(e.key)
				e.on(0).swap("command", command, func(out redlock.Outcome, _ bool) {
					if own := ttl > rivals; out.Applied != own {
						e.fault("the command was applied: %v, want %v", out.Applied, own)
					}
					if next != "1" && out.Err != nil {
						e.fault("the command failed although no other lock has its token: %v", out.Err)
					}
				})
			})
			e.at(rivals, func() { e.isolate(0, 600) })
			e.at(rivals+150, func() { e.on(1).swap("acquire", lockSwap(e.key, next), func(redlock.Outcome, bool) {}) })
			e.verify = func() { e.want(want) }
		})
		return s.finish(millis(rivals) + 3*time.Second)
	}
}

func TestSimulatedWaitingReleaseSparesTheNextHolder(t *testing.T) {
	remove, extend := redlock.Leaf{Effect: redlock.Delete}, redlock.Leaf{Effect: redlock.Expire, TTL: 40_000}
	for name, tt := range map[string]struct {
		command redlock.Swap
		leaves  string // of its own lock
	}{
		"release": {redlock.Swap{Token: []byte("1"), HasToken: true, Mine: remove}, ""},
		"DEL":     {redlock.Swap{Other: remove, Wrong: remove}, ""},
		"extend":  {redlock.Swap{Token: []byte("1"), HasToken: true, Mine: extend}, "1"},
	} {
		t.Run(name+"/next holder", func(t *testing.T) {
			run := holderWaitsForRivals(8000, tt.command, "1", "1")
			checkSeeds(t, 2, run)
			wantViolation(t, run(1, rules.Off{NextHolder: true}), "the command was applied: true")
		})
		t.Run(name+"/own lock", func(t *testing.T) { checkSeeds(t, 2, holderWaitsForRivals(30_000, tt.command, "2", tt.leaves)) })
	}
}

// An extend that has waited for longer than its TTL needs an error only if it would change a lock.
func TestSimulatedOverdueExtend(t *testing.T) {
	extend := redlock.Swap{Token: []byte("1"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: 8000}}
	t.Run("another token", func(t *testing.T) { checkSeeds(t, 2, holderWaitsForRivals(8000, extend, "2", "2")) })
	t.Run("the same token", func(t *testing.T) {
		// Handover.Stale suffices here, so the rule on the lock's age is off.
		checkSeeds(t, 2, func(seed uint64, _ rules.Off) *sim {
			return holderWaitsForRivals(8000, extend, "1", "1")(seed, rules.Off{NextHolder: true})
		})
	})
}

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

// pairReleasedBesideFreeze releases two keys, with one master down and one key frozen on another.
func pairReleasedBesideFreeze(e *episode) {
	e.masters[2].vanish()
	e.on(0).mustApply(0, e.onPair(lockSwap(e.key, "1")))
	e.at(10, func() { e.freezeOn(0) })
	e.mustApply(20, e.onPair(unlockSwap(e.key, "1")))
	e.mustApply(300, e.onPair(lockSwap(e.key, "2")))
}

// pairReleaseMeetsNextHolder releases two keys that only m0 and m1 hold. The release reaches m1
// after the register has frozen both, and has granted them again with the same token.
func pairReleaseMeetsNextHolder(e *episode) {
	released := false
	e.masters[2].set(e.key, []byte("orphan"), 30_000)
	e.try(0, 0, e.onPair(lockSwap(e.key, "1")))
	e.at(5, func() {
		e.block(0, 1, 100)
		e.on(0).swap("release", e.onPair(unlockSwap(e.key, "1")), func(out redlock.Outcome, ok bool) { released = ok && out.Applied })
	})
	e.at(10, func() {
		e.on(1).script([]string{"SET " + e.key + " 1 NX PX 30000", "SET " + e.key + "b 1 NX PX 30000"}, func([]keyspace.Reply, bool) {})
	})
	e.verify = func() {
		if e.want("1"); !released {
			e.fault("the holder's release did not succeed")
		}
	}
}
