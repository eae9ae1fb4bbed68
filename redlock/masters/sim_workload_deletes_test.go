package masters

import (
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file races the deletes of a lock, and counts how many of them answer 1.

// claimWorkload races three deletes of a lock taken with NX, of which exactly one must answer 1.
// Without traces, one per proxy may. Half of the time a script moves the key into the register meanwhile.
func claimWorkload(e *episode) {
	claims := map[int]int{} // by proxy
	claim := func(next func()) {
		slot, what, swap := e.rand.IntN(2), "DEL", redlock.Swap{Key: []byte(e.key), Other: redlock.Leaf{Effect: redlock.Delete}}
		if e.rand.IntN(4) == 0 {
			what, swap = "release", unlockSwap(e.key, "1")
		}
		e.on(slot).swap(what, swap, func(out redlock.Outcome, _ bool) {
			if out.Applied {
				claims[slot]++
			}
			next()
		})
	}
	e.swap("acquire", lockSwap(e.key, "1"), func(redlock.Outcome, bool) {
		e.at(5, func() {
			if e.clients(3, 1, claim); e.rand.IntN(2) == 0 {
				e.AfterFunc(e.between(0, 1), func() { e.on(2).script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {}) })
			}
		})
	})
	e.verify = func() {
		hasTraces := !e.cfg.unique && e.cfg.old == nil
		switch most := max(claims[0], claims[1]); {
		case most == 0 && e.deleteWasSplit(e.key, e.proxies[0], 0):
			e.expectFailure(expected.SplitDelete, e.key)
		case most != 1, hasTraces && claims[0]+claims[1] != 1:
			e.fault("%s: deletes that answered 1, by proxy: %v", e.key, claims)
		}
	}
}

func TestConcurrentDeletesAnswerOneOncePerProxy(t *testing.T) {
	checkSeeds(t, 8, keyspaceRaces(claimWorkload, nil))
}

func TestConcurrentDeletesBesideAnOldPeer(t *testing.T) {
	for slot := range 2 {
		checkSeeds(t, 32, keyspaceScene(claimWorkload, slot))
	}
}

// deleteRaces stores keys with SET NX on all masters that are up, and deletes each through two
// proxies at once. Exactly one DEL must answer 1.
func deleteRaces(seed uint64, off rules.Off, old ...int) *sim {
	n := 2 + int(seed%4)
	s := newKeyspaceSim(seed, simConfig{masters: n, proxies: 2, calm: true, off: off, old: old})
	for _, m := range s.rand.Perm(n)[:s.rand.IntN((n+1)/2)] {
		s.masters[m].vanish()
	}
	for i := range 24 {
		s.at(3000+50*i, func() { s.begin(raceDeletes) })
	}
	return s.finish(s.now + millis(6000))
}

func raceDeletes(e *episode) {
	winners := 0
	e.mustApply(0, lockSwap(e.key, "code"))
	for slot := range e.proxies {
		e.AfterFunc(e.between(20, 23), func() {
			// Each proxy is nearer to some masters in one of its two rounds.
			for _, master := range e.rand.Perm(e.cfg.masters)[:e.rand.IntN(e.cfg.masters)] {
				e.AfterFunc(e.between(0, 1), func() { e.block(slot, master, 1+e.rand.IntN(3)) })
			}
			e.on(slot).swap("DEL", redlock.Swap{Key: []byte(e.key), Other: redlock.Leaf{Effect: redlock.Delete}}, func(out redlock.Outcome, _ bool) {
				if out.Applied {
					winners++
				}
			})
		})
	}
	e.verify = func() {
		if e.want(""); winners != 1 {
			e.fault("%s has %d winners", e.key, winners)
		}
	}
}

func TestSimulationOfRacingDeletes(t *testing.T) {
	n := max(*simSchedules/10, 8)
	runSchedules(t, n, func(seed uint64) *sim { return deleteRaces(seed, rules.Off{}) })
	runSchedules(t, n, func(seed uint64) *sim { return deleteRaces(seed, rules.Off{}, 1) })
	firstViolation(t, func(seed uint64) *sim { return deleteRaces(seed, rules.Off{OneDelete: true}, 1) })
}

// winnersOfSplitDelete counts the DELs that answer 1 if each of three proxies is nearest to another
// master, and deletes the copy there.
func winnersOfSplitDelete(t *testing.T, old ...int) (winners int) {
	const n = 3
	s := newKeyspaceSim(1, simConfig{masters: n, proxies: n, calm: true, old: old})
	s.at(3000, func() {
		s.begin(func(e *episode) {
			e.mustApply(0, lockSwap(e.key, "code"))
			for slot := range n {
				e.AfterFunc(millis(20), func() {
					e.delayAnswers(slot, 10, 0, 1, 2) // every read precedes every delete
					e.AfterFunc(millis(9), func() {
						e.block(slot, (slot+1)%n, 10)
						e.block(slot, (slot+2)%n, 10)
					})
					e.on(slot).swap("DEL", redlock.Swap{Key: []byte(e.key), Other: redlock.Leaf{Effect: redlock.Delete}}, func(out redlock.Outcome, ok bool) {
						if !ok {
							e.fault("a DEL failed: %v", out.Err)
						} else if out.Applied {
							winners++
						}
					})
				})
			}
			e.verify = func() { e.want("") }
		})
	})
	report(t, 1, s.finish(s.now+millis(6000)))
	return winners
}

func TestSimulatedSplitDeleteHasOneWinner(t *testing.T) {
	for _, old := range []oldPeers{nil, {0}, {1}, {2}} {
		if got := winnersOfSplitDelete(t, old...); got != 1 {
			t.Errorf("old peers %v: got %d winners, want 1", old, got)
		}
	}
}

func TestSimulatedSplitDeleteHasNoWinnerBesideOldPeers(t *testing.T) {
	if got := winnersOfSplitDelete(t, 0, 1); got != 0 {
		t.Errorf("got %d winners; if %q is fixed, delete it", got, expected.SplitDelete)
	}
}

// deleteWasSplit recognizes [expected.SplitDelete] for a DEL that was sent through a proxy at some time.
// One of the deletes must be of a kind that leaves no trace.
func (s *sim) deleteWasSplit(key string, own *simProxy, sent time.Duration) bool {
	for _, log := range s.end.grants {
		var deleters []*simProxy
		untraced := false
		for _, g := range log.removals {
			if g.at >= sent && string(g.call.Table.Key) == key {
				deleters, untraced = append(deleters, g.link.proxy), untraced || g.mayLeaveNoTrace(key)
			}
		}
		if untraced && isSplit(deleters, own, len(s.members())/2+1) {
			return true
		}
	}
	return false
}

// isSplit takes the proxy that deleted each copy of a grant. It reports whether own is among them,
// and they deleted a quorum together, but none of them did alone.
func isSplit(deleters []*simProxy, own *simProxy, quorum int) bool {
	copies := map[*simProxy]int{}
	for _, p := range deleters {
		if copies[p]++; copies[p] >= quorum {
			return false
		}
	}
	return copies[own] > 0 && len(deleters) >= quorum
}

func TestSplitDeleteNeedsItsCause(t *testing.T) {
	own, rival, third := new(simProxy), new(simProxy), new(simProxy)
	for name, tt := range map[string]struct {
		deleters []*simProxy
		want     bool
	}{
		"one copy each":            {[]*simProxy{own, rival}, true},
		"it deleted a quorum":      {[]*simProxy{own, own, rival}, false},
		"a rival deleted a quorum": {[]*simProxy{own, rival, rival}, false},
		"it deleted nothing":       {[]*simProxy{rival, third}, false},
		"a minority was deleted":   {[]*simProxy{own}, false},
	} {
		if got := isSplit(tt.deleters, own, 2); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
