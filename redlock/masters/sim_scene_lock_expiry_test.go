package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file has the scenes of padding and of votes on a TTL. See "Expiry" in redlock/README.md.

// slowGrant delays the votes for a short lock. It must last for its TTL from the reply.
func slowGrant(s *sim) {
	for _, l := range s.proxies[0].links {
		l.back = s.now + s.between(10, 40)
	}
	short := lockSwap("", "a")
	short.Absent.TTL = 200
	s.try(0, 0, s.onLock(short), func() { s.rival(195, 1) })
}

// ttlReaders are the swaps of commands that use the TTL of the scene's lock.
func ttlReaders() map[string]redlock.Swap {
	learn := redlock.Leaf{Effect: redlock.Learn}
	return map[string]redlock.Swap{
		"PTTL":            {Key: simKey, Timed: true},
		"EXPIRE GT":       {Key: simKey, Other: learn},
		"acquire or PTTL": {Key: simKey, Absent: lockSwap("", "rival").Absent, Other: learn},
		"two keys":        {Key: simKey, Other: learn, And: []redlock.Part{{Key: []byte("absent")}}},
	}
}

// ttlChange is a scene in which the first proxy changes a TTL, and the second then reads it.
type ttlChange struct {
	from, to int64
	lag      int        // milliseconds until the change reaches m0
	hinder   func(*sim) // keeps the vote of m2 from the reader
	want     int64
	within   int // milliseconds that the read may take
}

func (c ttlChange) readBy(read redlock.Swap) func(*sim) {
	return func(s *sim) {
		acquire, change, answered := s.acquire("a"), s.onLock(extendSwap("", "a")), false
		acquire.Absent.TTL, change.Mine.TTL = c.from, c.to
		s.try(0, 0, acquire)
		s.at(99, func() { s.block(0, 0, c.lag) })
		s.try(100, 0, change, func() {
			c.hinder(s)
			sent := s.now
			s.ask(0, 1, read, func(out *redlock.Outcome) {
				answered = true
				if ttl := out.State.TTL; ttl > c.want || ttl < c.want-1000 || s.now-sent > millis(c.within) {
					s.fault("got %+v after %v, want a TTL of %d within %d ms", out, s.now-sent, c.want, c.within)
				}
			})
		})
		s.at(1000, func() {
			if !answered {
				s.fault("the TTL was not read")
			}
		})
	}
}

func slowVote(s *sim)   { s.block(1, 2, 20) }
func silentVote(s *sim) { s.block(1, 2, never) }
func failedVote(s *sim) { s.masters[2].vanish() }

func TestSimulationOfStaleTTLCatches(t *testing.T) {
	tests := map[string]func(*simConfig){}
	for name, change := range map[string]ttlChange{
		"slow vote":   {lag: 500, hinder: slowVote, within: 30},
		"silent vote": {lag: 30, hinder: silentVote, within: 70},
		"failed vote": {lag: 30, hinder: failedVote, within: 70},
	} {
		change.from, change.to, change.want = 20_000, 60_000, 60_000
		for command, read := range ttlReaders() {
			tests[name+"/"+command] = func(c *simConfig) { c.stage(change.readBy(read)); c.off.Expiries = true }
		}
	}
	catches(t, tests)
}

func TestSimulatedTTLVotes(t *testing.T) {
	pttl, get := ttlReaders()["PTTL"], redlock.Swap{Key: simKey}
	for name, scene := range map[string]func(*sim){
		"a shortening shows":               ttlChange{60_000, 20_000, 500, slowVote, 20_000, 30}.readBy(pttl),
		"a lasting difference is no error": ttlChange{20_000, 60_000, 500, silentVote, 20_000, 130}.readBy(pttl),
		"equal expiries need no wait":      ttlChange{20_000, 19_900, 500, silentVote, 20_000, 10}.readBy(pttl),
		"GET does not wait":                ttlChange{20_000, 60_000, 500, silentVote, 20_000, 10}.readBy(get),
	} {
		t.Run(name, func(t *testing.T) { play(t, 2, func(c *simConfig) { c.stage(scene) }) })
	}
}

// These scenes play around the end of a TTL, where the masters keep only the padding.

// awaitFree polls a lock until it gets it, which must not happen before a time.
func (e *episode) awaitFree(key string, until time.Duration) {
	e.swap("rival", lockSwap(key, "rival"), func(out redlock.Outcome, _ bool) {
		switch {
		case !out.Applied && e.now < until+millis(200):
			e.at(1, func() { e.awaitFree(key, until) })
		case !out.Applied:
			e.fault("%s is still held long after %v", key, until)
		case e.now < until:
			e.fault("%s was granted again, but is held until %v", key, until)
		}
	})
}

// leaveOnlyPadding makes a master's copy of the scene's lock enter its padding now.
func (e *episode) leaveOnlyPadding(master int) {
	m := e.masters[master]
	lock, _ := m.store.find(m.wall(), []byte(e.key))
	lock.expiry = m.wall() + redlock.Padding
	m.store.put(m.wall(), []byte(e.key), lock)
}

// lagBehind leaves m1 with a copy in its padding, as if it had missed an extend, and cuts m2 off.
func (e *episode) lagBehind() {
	e.leaveOnlyPadding(1)
	e.block(0, 2, never)
}

func readBesideLaggingCopy(e *episode) {
	e.take(30_000, func() {
		e.at(5, func() {
			e.lagBehind()
			e.swap("GET", redlock.Swap{Key: []byte(e.key)}, func(out redlock.Outcome, _ bool) {
				if string(out.State.Value) != "a" {
					e.fault("a held lock reads as %+v", out)
				}
			})
		})
	})
}

func extendBesideLaggingCopy(e *episode) {
	e.take(30_000, func() {
		e.at(5, func() {
			e.lagBehind()
			e.swap("extend", extendSwap(e.key, "a"), func(out redlock.Outcome, _ bool) {
				if !out.Applied {
					e.fault("the extend of a held lock failed: %+v", out)
				}
			})
		})
	})
}

// renewalInPadding has "set, or extend if mine" meet the padding of its own lock.
func renewalInPadding(e *episode) {
	e.take(20, func() {
		renew := extendSwap(e.key, "a")
		renew.Absent = lockSwap(e.key, "a").Absent
		e.at(30, func() {
			e.swap("renew", renew, func(out redlock.Outcome, _ bool) {
				if out.Applied {
					e.awaitFree(e.key, e.now+millis(int(renew.Mine.TTL)))
				} else if out.RetryAfter == 0 {
					e.fault("an expired lock denied its holder: %+v", out)
				}
			})
		})
	})
}

// lateShortExtend has the reply to an extend of 10 ms miss its slack, so the retry finds only padding.
func lateShortExtend(e *episode) {
	e.take(10, func() {
		cut, q := extendSwap(e.key, "a"), e.proxies[0].quorum
		cut.Mine.TTL = 10
		e.pending++
		q.Start(&redlock.Op{Swap: cut, Unified: e.proxies[0].unified(), Done: func(op *redlock.Op) {
			e.AfterFunc(e.cfg.times().MaxSlack()+millis(3), func() {
				if !q.Claim(op) {
					return
				}
				if e.pending--; !op.Outcome.Applied && op.Outcome.Err == nil {
					e.fault("a holder was told that it holds no lock")
				}
				q.Settle(op)
			})
		}}, 0)
	})
}

// readerBesideExpiredWriter runs "if no writer exists, add a reader" just after the writer's TTL
// has ended. The writer's reply was held up, so it still counts on its lock.
func readerBesideExpiredWriter(e *episode) {
	e.on(0).script([]string{"SET {rw}writer w PX 100"}, func([]keyspace.Reply, bool) {
		until := e.now + millis(5+100)
		e.at(101, func() {
			e.on(1).script([]string{"EXISTS {rw}writer", "SET {rw}reader r PX 100"}, func(replies []keyspace.Reply, ok bool) {
				if !ok || replies[0].Int != 0 || e.now < until {
					e.fault("the reader got %v while the writer's lock lasts until %v", replies, until)
				}
			})
		})
	})
}

func TestSimulatedExpiryRules(t *testing.T) {
	for name, tt := range map[string]struct {
		off   rules.Off
		scene func(*episode)
	}{
		"Outlived":  {rules.Off{Outlived: true}, readBesideLaggingCopy},
		"Lagging":   {rules.Off{Lagging: true}, extendBesideLaggingCopy},
		"Refused":   {rules.Off{Refused: true}, renewalInPadding},
		"Shortened": {rules.Off{Shortened: true}, lateShortExtend},
		"Grace":     {rules.Off{Grace: true}, readerBesideExpiredWriter},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, 4, keyspaceScene(tt.scene))
			if s := keyspaceScene(tt.scene)(*simFirst, tt.off); len(s.faults) > 0 {
				t.Log(s.faults[0])
			} else {
				t.Error("the scene passes without the rule")
			}
		})
	}
}

// TestAdoptionKeepsAnExpiredLock checks that the register keeps a lock for as long as its copies
// would have lasted, whenever it adopts it.
func TestAdoptionKeepsAnExpiredLock(t *testing.T) {
	for adopted := 0; adopted < 80; adopted += 10 {
		checkSeeds(t, 1, keyspaceScene(func(e *episode) {
			until := e.now + millis(20+redlock.Padding-1)
			e.take(20, func() {
				e.at(adopted, func() {
					e.on(1).script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) { e.awaitFree(e.key, until) })
				})
			})
		}))
	}
}

// TestReleaseBesideACopyInItsPadding delays the master that decides whether the lock has expired.
// By then its copy is in its padding too, or a repair has removed it because the release has a quorum.
func TestReleaseBesideACopyInItsPadding(t *testing.T) {
	for name, tt := range map[string]struct {
		onLateMaster func(*episode)
		released     bool
	}{
		"expired": {func(e *episode) { e.leaveOnlyPadding(2) }, false},
		"removed": {func(e *episode) { delete(e.masters[2].store.entries, e.key) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, 4, keyspaceScene(func(e *episode) {
				e.take(30_000, func() {
					e.at(5, func() {
						e.leaveOnlyPadding(1)
						e.block(0, 2, 20)
						e.at(10, func() { tt.onLateMaster(e) })
						release := unlockSwap(e.key, "a")
						release.Timed = true
						e.swap("release", release, func(out redlock.Outcome, _ bool) {
							if out.Err != nil || out.Applied != tt.released {
								e.fault("the release got %+v, want released = %v", out, tt.released)
							}
						})
					})
				})
			}))
		})
	}
}
