package masters

import (
	"testing"
	"time"

	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register/acceptor"
)

// This file has the scenes of "Adoption" in redlock/keystore/README.md, and the table of the key store's rules.

// TestSimulatedKeyspaceRules checks that each schedule fails without a rule, and passes with it.
func TestSimulatedKeyspaceRules(t *testing.T) {
	times := timing.For(0)
	for name, tt := range map[string]struct {
		off rules.Off
		run keyspaceSchedule
	}{
		"Frozen":      {rules.Off{Frozen: true}, keyspaceRaces(lockWorkload, nil)},
		"Deleted":     {rules.Off{Deleted: true}, keyspaceRaces(lockWorkload, (*keyspaceSim).delays)},
		"Revoked":     {rules.Off{Revoked: true}, keyspaceScene(adoptedDuringSplitVote)},
		"Noted":       {rules.Off{Noted: true}, keyspaceRaces(lockWorkload, nil)},
		"Undecided":   {rules.Off{Undecided: true}, keyspaceRaces(counterWorkload, (*keyspaceSim).delays)},
		"Supersede":   {rules.Off{Supersede: true}, keyspaceScene(releaseBesideAdoption)},
		"Skipped":     {rules.Off{Skipped: true}, keyspaceScene(pairReleasedBesideFreeze)},
		"Intent":      {rules.Off{Intent: true}, keyspaceRaces(transferWorkload, nil)},
		"Aborted":     {rules.Off{Aborted: true}, keyspaceScene(stalledTransfer(2, 19*times.Timeout()/10, 0))},
		"Applied":     {rules.Off{Applied: true}, keyspaceScene(stalledTransfer(3, times.RegisterOp()+millis(50), times.RegisterOp()+millis(250)))},
		"Reread":      {rules.Off{Reread: true}, keyspaceScene(transferBetweenReads())},
		"Reread/lock": {rules.Off{Reread: true}, keyspaceScene(lockBetweenReads)},
		"Reread/TTL":  {rules.Off{Reread: true}, keyspaceScene(transferBetweenReads("EXPIRE c 60"))},
		"Reread/TTLs": {rules.Off{Reread: true}, keyspaceScene(transferDuringRenewal)},
		"Inherit":     {rules.Off{Inherit: true}, keyspaceScene(writeCompletedByAnotherKey)},

		"Placeholder": {rules.Off{Placeholder: true}, keyspaceScene(lockBesideOrphan(rivalAcquires))},
		"Unrivalled":  {rules.Off{Unrivalled: true}, keyspaceScene(orphanBesideCounter)},
		"Voided":      {rules.Off{Voided: true}, repeatMeetsRestart(restartsDurable)},
		"Voided/loss": {rules.Off{Voided: true}, repeatMeetsRestart(restartsEmpty)},
		"Thawed":      {rules.Off{Thawed: true}, keyspaceScene(lockAfterThaw)},
		"Unused":      {rules.Off{Unused: true}, keyspaceScene(lockUndecidedInPrepare)},
		"Paused":      {rules.Off{Paused: true}, keyspaceScene(expiryInPause)},
		"Unseen":      {rules.Off{Unseen: true}, keyspaceScene(orphanInLateAnswer)},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, 1, tt.run)
			if seed := firstViolation(t, func(seed uint64) *sim { return tt.run(seed, tt.off) }); seed != *simFirst {
				report(t, seed, tt.run(seed, rules.Off{}))
			}
		})
	}
}

// minorityWrite runs a command whose Accept reaches only master 0, because proxy 1 dies.
func (e *episode) minorityWrite(command string) {
	e.beforeAccept = func() {
		e.block(1, 1, never)
		e.block(1, 2, never)
		e.at(2, e.proxies[1].die)
	}
	e.proxies[1].keys.Do(scriptTask(command))
}

// releaseBesideAdoption releases a lock without the one master that has accepted its adoption,
// and waits until a record without keys would have expired.
func releaseBesideAdoption(e *episode) {
	e.healthyFrom = millis(11_500 + e.roundsMs(10))
	e.try(0, 0, lockSwap(e.key, "1"))
	e.at(5, func() { e.minorityWrite("STRLEN " + e.key) })
	e.at(20, func() {
		e.block(0, 0, never)
		e.on(0).swap("release", unlockSwap(e.key, "1"), func(redlock.Outcome, bool) {})
	})
	e.verify = func() {
		e.block(2, 2, e.lateMs())
		e.on(2).get(e.key, func(value string) {
			if value != "" {
				e.fault("a released lock is back")
			}
		})
	}
}

// writeCompletedByAnotherKey has a turn on {t}y complete a write of {t}x, and then waits
// until the freezes of all Prepares have expired.
func writeCompletedByAnotherKey(e *episode) {
	e.minorityWrite("SET {t}x 1")
	e.at(20, func() {
		e.block(0, 2, 20)
		e.proxies[0].keys.Do(scriptTask("INCR {t}y"))
	})
	e.healthyFrom = millis(11_500 + e.roundsMs(10))
	e.verify = func() {
		e.on(2).swap("SETNX", lockSwap("{t}x", "2"), func(out redlock.Outcome, _ bool) {
			if out.Applied {
				e.fault("SETNX replaced a value in the register")
			}
		})
	}
}

// duringAdoption calls release between the Prepare and the Accept of proxy 1's next command, and
// then read. The release deletes the frozen copies, but continues only after the Accept.
func (e *episode) duringAdoption(release, read func()) {
	e.beforeAccept = func() {
		e.isolate(1, 100)
		for _, l := range e.proxies[0].links {
			l.back = e.now + millis(150)
		}
		e.at(2, func() { e.on(0); release() })
		e.at(10, func() { e.on(2); read() })
	}
	e.on(1)
}

// readDuringAdoption must not find a key absent that an APPEND then finds with its lock.
func readDuringAdoption(key string) func(*episode) {
	return func(e *episode) {
		absent, released := false, false
		e.key = key
		e.on(0).mustApply(0, lockSwap(key, "1"))
		e.at(10, func() {
			e.duringAdoption(func() {
				e.swap("release", unlockSwap(key, "1"), func(out redlock.Outcome, _ bool) { released = out.Applied })
			}, func() {
				e.get(key, func(value string) { absent = value == "" })
			})
			e.script([]string{"APPEND " + key + " 2"}, func([]keyspace.Reply, bool) {})
		})
		e.verify = func() {
			if absent && !released || e.unknown > 0 {
				e.fault("%s: read as absent: %v, released: %v, errors: %d", key, absent, released, e.unknown)
			}
		}
	}
}

func withOldReads(scene func(*episode)) keyspaceSchedule {
	return keyspaceScene(func(e *episode) {
		e.cfg.oldReads = true
		scene(e)
	})
}

func TestReadWaitsForAPendingAdoption(t *testing.T) {
	for _, key := range []string{"k", "{t}k"} {
		scene := readDuringAdoption(key)
		checkSeeds(t, 4, keyspaceScene(scene))
		firstViolation(t, func(seed uint64) *sim { return withOldReads(scene)(seed, rules.Off{}) })
	}
}

func TestClaimsDuringAnAdoption(t *testing.T) {
	scene := func(e *episode) {
		e.on(0).issueToken(func(k *oneTimeToken) {
			e.duringAdoption(func() { k.release(func() {}) }, func() { k.watch(func() {}) })
			k.del(func() {})
		})
	}
	report(t, 1, keyspaceScene(scene)(1, rules.Off{}))
}

// outbidOnBareMajority runs a script on a string that only m0 and m1 hold, so its adoption needs the
// promises of both. On slow disks, rivals can win m0 many times in a row. One long hold stands for them.
func outbidOnBareMajority(commands func(key string) []string) keyspaceSchedule {
	const rivals = 9 * time.Second
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, skip: skips{scrub: true}})
		s.slow.strict = true
		s.begin(func(e *episode) {
			e.freezeOn(2)
			e.on(0).mustApply(0, lockSwap(e.key, "100"))
			e.at(1, func() {
				e.promiseToRival(e.masters[0], rivals)
				e.slow.disks = map[*simMaster]*simDisk{}
				for _, m := range e.masters {
					e.slow.disks[m] = &simDisk{least: slowestWrite, most: slowestWrite}
				}
				e.on(1).script(commands(e.key), func([]keyspace.Reply, bool) { e.slow.disks = nil })
			})
			e.verify = func() { e.want("101") }
		})
		return s.finish(2 * rivals)
	}
}

// promiseToRival makes a master refuse every proxy's Prepares of the episode's group for a time.
func (e *episode) promiseToRival(m *simMaster, hold time.Duration) {
	group := replica.GroupOf(e.key)
	held := m.store.entries[group]
	promise := &acceptor.Record{Promised: acceptor.Ballot{Time: m.micros(), Proxy: 1}, Held: m.micros() + hold.Microseconds()}
	m.store.put(m.wall(), []byte(group), held.withRecord(m.wall(), promise, 2*hold.Milliseconds(), false))
}

func TestSimulatedAdoptionOutwaitsRivals(t *testing.T) {
	for name, commands := range map[string]func(key string) []string{
		"one group":   func(key string) []string { return []string{"INCR " + key} },
		"transaction": func(key string) []string { return []string{"INCR " + key, "INCR z"} },
	} {
		t.Run(name, func(t *testing.T) {
			run := outbidOnBareMajority(commands)
			checkSeeds(t, 2, run)
			wantViolation(t, run(1, rules.Off{Outbid: true}), "too few masters show the key's lock")
		})
	}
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
