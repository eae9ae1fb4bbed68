package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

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

// take acquires the scene's lock for token a through proxy 0.
func (e *episode) take(ttl int64, then func()) {
	swap := lockSwap(e.key, "a")
	swap.Absent.TTL = ttl
	e.on(0).swap("acquire", swap, func(out redlock.Outcome, _ bool) {
		if !out.Applied {
			e.fault("the scene's lock was not granted: %+v", out)
		}
		then()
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
