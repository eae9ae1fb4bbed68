package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

// slowCounterWorkload has each proxy count with long pauses, so that its promises outlive faults
// and the writes of others.
func slowCounterWorkload(e *episode) {
	var highest int64
	counts := map[int64]bool{}
	for slot := range e.proxies {
		for range 3 {
			e.AfterFunc(e.stretched(0, 2500), func() {
				before := highest
				e.on(slot).script([]string{"INCR " + e.key}, func(r []keyspace.Reply, ok bool) {
					if !ok {
						return
					}
					if counts[r[0].Int] || r[0].Int <= before {
						e.fault("%s: INCR answered %d after %d", e.key, r[0].Int, before)
					}
					counts[r[0].Int], highest = true, max(highest, r[0].Int)
				})
			})
		}
	}
	e.verify = func() {
		if highest > int64(len(counts)+e.unknown) {
			e.fault("%s is %d after %d INCRs and %d errors", e.key, highest, len(counts), e.unknown)
		}
	}
}

func TestSimulationOfKeptPromises(t *testing.T) {
	checkSeeds(t, *simKeyspace, func(seed uint64, off rules.Off) *sim {
		s := startRaces(seed, off, slowCounterWorkload, (*keyspaceSim).losses)
		s.healthyFrom += s.calmDown()
		return s.finish(s.healthyFrom)
	})
}

// wantReply runs commands on proxy 0, and checks the integer that the first one answers.
func (e *episode) wantReply(want int64, commands ...string) {
	e.on(0).script(commands, func(r []keyspace.Reply, ok bool) {
		if ok && r[0].Int != want {
			e.fault("%s answered %d, want %d", commands[0], r[0].Int, want)
		}
	})
}

// lockAfterThaw keeps a group busy until the freeze of a key that was only read has expired.
func lockAfterThaw(e *episode) {
	e.healthyFrom = 13 * time.Second
	e.wantReply(0, "EXISTS {t}x", "INCR {t}y")
	for ms := 3000; ms <= 9000; ms += 3000 {
		e.at(ms, func() { e.on(0).script([]string{"SET redisson_unlock_latch:{t} 1"}, func([]keyspace.Reply, bool) {}) })
	}
	e.mustApply(11_000, lockSwap("{t}x", "1"))
	e.at(11_100, func() { e.wantReply(1, "EXISTS {t}x", "INCR {t}y") })
}

// expiryInPause has a key expire while the clock of its proxy stands still.
func expiryInPause(e *episode) {
	e.healthyFrom = 6 * time.Second
	e.on(0).script([]string{"SET k 7 PX 2000"}, func([]keyspace.Reply, bool) { e.proxies[0].stop(3 * time.Second) })
	e.at(4500, func() { e.wantReply(1, "INCR k") })
}

// The masters lose a record early, and Redlock grants its name while a proxy still has a promise.
func TestKeptPromiseSeesStringLock(t *testing.T) {
	checkSeeds(t, 2, keyspaceScene(func(e *episode) {
		e.wantReply(1, "INCR "+e.key, "PEXPIRE "+e.key+" 10")
		e.at(300, func() {
			for _, m := range e.masters {
				m.del(e.key)
			}
			e.on(1).swap("SETNX", lockSwap(e.key, "100"), func(redlock.Outcome, bool) { e.wantReply(101, "INCR "+e.key) })
		})
	}))
}

// A late reply is no vote, but the age of a promise does not make its Accept late.
func TestKeptPromisesAreCountedAsVotes(t *testing.T) {
	checkSeeds(t, 1, keyspaceScene(func(e *episode) {
		e.healthyFrom = 5 * time.Second
		for i := range 8 {
			e.at(500*i, func() { e.wantReply(int64(i+1), fmt.Sprint("INCR ", e.key)) })
		}
		e.at(3600, func() {
			if n := e.proxies[0].links[0].u.uncounted.replies; n > 0 {
				e.fault("%d replies in a row have not counted", n)
			}
		})
	}))
}

// The masters are far away, so the rounds that begin in one millisecond share a round trip.
func TestRoundTripsOfATransaction(t *testing.T) {
	checkSeeds(t, 1, keyspaceScene(func(e *episode) {
		e.cfg.distance = 4 * time.Millisecond
		rounds, seen, trips := &e.proxies[2].register.Stats.Rounds, uint64(0), 0
		for ms := range 900 {
			e.at(ms, func() {
				if rounds.Load() > seen {
					seen, trips = rounds.Load(), trips+1
				}
			})
		}
		for i, want := range []int{7, 5} {
			e.at(300+300*i, func() {
				trips = 0
				e.on(2).script([]string{fmt.Sprint("INCR a", i), fmt.Sprint("INCR b", i)}, func([]keyspace.Reply, bool) {
					if trips != want {
						e.fault("call %d took %d round trips, want %d", i+1, trips, want)
					}
				})
			})
		}
	}))
}

// lockUndecidedInPrepare has a transaction's Prepare meet a lock whose quorum it cannot see.
// The next write must not take that promise for proof that the key is free.
func lockUndecidedInPrepare(e *episode) {
	e.transacts.Store(true)
	e.block(1, 0, never)
	e.on(1).swap("SETNX", lockSwap(e.key, "100"), func(redlock.Outcome, bool) {})
	e.at(10, func() {
		e.block(0, 2, 300)
		e.on(0).script([]string{"INCR " + e.key, "INCR other"}, func([]keyspace.Reply, bool) {})
		e.at(2, func() { e.wantReply(101, "INCR "+e.key) })
	})
}

// Another proxy writes the group during a slow Prepare, so the masters refuse the Accept that adopts
// a lock. Their answers show no copies of tagged keys, and cannot replace another Prepare.
func TestRefusedAcceptAfterASlowPrepareKeepsTheLock(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		e.try(0, 2, lockSwap("{t}lock", "holder"))
		e.at(10, func() {
			for _, l := range e.proxies[0].links {
				l.back = e.now + e.cfg.times().Stalled() + millis(50)
			}
			e.on(0).script([]string{"SETNX {t}lock rival", "INCR {t}n"}, func(r []keyspace.Reply, ok bool) {
				if !ok || r[0].Int != 0 {
					e.fault("SETNX on a held lock answered %v, ok %v", r, ok)
				}
			})
		})
		e.at(100, func() { e.proxies[1].keys.Do(scriptTask("INCR {t}other")) })
	}))
}
