package masters

import (
	"testing"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock"
	"redlock-proxy/resp/keyspace"
)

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
