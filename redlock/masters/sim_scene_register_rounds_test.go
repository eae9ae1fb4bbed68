package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file has the scenes of promises and Accepts. See "Rounds" in redlock/register/README.md.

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

// failedRelease has proxy 0 delete a lock on master 0 only. After the error, its holder finds
// the lock on the other two masters. Then a rival asks master 0.
func failedRelease(idle, reader int, readOnly bool) func(*episode) {
	return func(e *episode) {
		outage := int(e.cfg.times().RegisterOp().Milliseconds()) + 30
		e.healthyFrom += millis(outage + e.roundsMs(2))
		held := false
		read := func(_ []keyspace.Reply, ok bool) {
			if ok {
				e.fault("the release succeeded without a quorum")
			}
			reconnected := int((e.proxies[0].links[1].blocked - e.now).Milliseconds()) + 150
			e.block(0, 0, reconnected+e.roundsMs(2))
			e.block(1, 0, reconnected+e.roundsMs(2))
			e.at(reconnected, func() { e.readHolder(reader, readOnly, &held) })
		}
		e.on(0).script([]string{"HSET " + e.key + " holder 1"}, func([]keyspace.Reply, bool) {
			e.at(idle, func() {
				e.beforeAccept = func() { e.block(0, 1, outage); e.block(0, 2, outage) }
				e.script([]string{"DEL " + e.key}, read)
			})
		})
		e.verify = func() {
			e.block(2, 2, 20)
			e.on(2).script([]string{"HSETNX " + e.key + " holder 2"}, func(r []keyspace.Reply, ok bool) {
				if !held || !ok || r[0].Int != 0 {
					e.fault("the holder saw its lock: %v; the rival got %v, ok %v", held, r, ok)
				}
			})
		}
	}
}

func (e *episode) readHolder(proxy int, readOnly bool, held *bool) {
	t := scriptTask("HEXISTS " + e.key + " holder")
	run := t.Run
	t.ReadOnly, t.Run = readOnly, func(keys *keyspace.Keys) any {
		replies := run(keys).([]keyspace.Reply)
		*held = replies[0].Int == 1
		return replies
	}
	e.proxies[proxy].keys.Do(t)
}

func TestFailedReleaseStaysFailedAfterARead(t *testing.T) {
	for _, idle := range []int{1, 100} { // with and without a promise made ahead
		for reader := range 2 {
			for _, readOnly := range []bool{true, false} {
				t.Run(fmt.Sprintf("idle %d ms, proxy %d, read-only %v", idle, reader, readOnly), func(t *testing.T) {
					run := keyspaceScene(failedRelease(idle, reader, readOnly))
					checkSeeds(t, 4, run)
					if len(run(1, rules.Off{Settled: true, Heal: true}).faults) == 0 {
						t.Error("the scene also passes without settling")
					}
					report(t, 1, run(1, rules.Off{Heal: true}))
				})
			}
		}
	}
}

// overtakenWrite takes a lock in the register through a proxy that hears of its success 40 ms
// late. Just before that, another proxy runs a command on the group.
func overtakenWrite(e *episode, ttl int, other string, then func(ok bool)) {
	e.beforeAccept = func() {
		for _, l := range e.proxies[0].links {
			l.back = e.now + millis(40)
		}
		e.at(35, func() { e.proxies[1].keys.Do(scriptTask(other)) })
	}
	e.on(0).script([]string{fmt.Sprint("SET {t}lock a NX PX ", ttl)}, func(_ []keyspace.Reply, ok bool) { then(ok) })
}

func TestOvertakenWrite(t *testing.T) {
	for _, tt := range []struct {
		name  string
		ttl   int
		other string
		ok    bool
		value string // shortly before the TTL has passed since the reply
	}{
		{"keeps its whole TTL", 200, "INCR {t}other", true, "a"},
		{"stays deleted", 200, "DEL {t}lock", true, ""},
		{"keeps a later, shorter TTL", 200, "PEXPIRE {t}lock 50", true, ""},
		{"fails if the next holder has the lock", 12, "SET {t}lock b NX PX 500", false, "b"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			checkSeeds(t, 4, keyspaceScene(func(e *episode) {
				overtakenWrite(e, tt.ttl, tt.other, func(ok bool) {
					until := e.now + millis(tt.ttl)
					e.on(2).at(tt.ttl-10, func() {
						e.get("{t}lock", func(value string) {
							if ok != tt.ok || value != tt.value {
								e.fault("success %v and value %q, want %v and %q", ok, value, tt.ok, tt.value)
							}
							if value == "a" {
								e.awaitFree("{t}lock", until)
							}
						})
					})
				})
			}))
		})
	}
}

// lateRegisterGrant checks that a lock whose success is heard late still lasts for its whole TTL.
func lateRegisterGrant(s *sim) {
	e := newEpisode(s)
	overtakenWrite(e, 200, "INCR {t}other", func(ok bool) {
		if !ok {
			s.fault("the scene's lock was not granted")
		}
		e.on(1).awaitFree("{t}lock", s.now+millis(200))
	})
}

// acceptAfterDeadline delays an Accept until its client has received an error and moved on.
func acceptAfterDeadline(s *sim) {
	limit := s.cfg.times().RegisterOp()
	s.cfg.length = limit
	s.beforeAccept = func() {
		for _, l := range s.proxies[0].links {
			l.blocked = s.now + limit + s.between(150, 450)
		}
	}
	s.AfterFunc(100*time.Millisecond, func() { s.increment(0, map[any]bool{}) })
	s.AfterFunc(limit+millis(750), func() {
		m := s.masters[0] // repair may have stored an empty group
		if m.recordAt("count") != nil && m.groupOf("count").Keys.Life() > 0 {
			s.fault("a write took effect after its deadline")
		}
	})
}
