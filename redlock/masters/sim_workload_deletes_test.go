package masters

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file races the deletes of a lock, and counts how many of them answer 1.

// claimWorkload races three deletes of a lock taken with NX, of which at least one and at most one
// per proxy must answer 1. Half of the time a script moves the key into the register meanwhile.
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
		switch most := max(claims[0], claims[1]); {
		case most == 0 && e.deleteWasSplit(e.key, e.proxies[0], 0):
			e.expectFailure(expected.SplitDelete, e.key)
		case most != 1:
			e.fault("%s: deletes that answered 1, by proxy: %v", e.key, claims)
		}
	}
}

func TestConcurrentDeletesAnswerOneOncePerProxy(t *testing.T) {
	checkSeeds(t, 8, keyspaceRaces(claimWorkload, nil))
}

// deleteRaces stores keys with SET NX on all masters that are up, and deletes each through two
// proxies at once. Exactly one DEL must answer 1.
func deleteRaces(seed uint64, off rules.Off) *sim {
	n := 2 + int(seed%4)
	s := newKeyspaceSim(seed, simConfig{masters: n, proxies: 2, calm: true, off: off})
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
	checkSeeds(t, max(*simSchedules/10, 8), deleteRaces)
	firstViolation(t, func(seed uint64) *sim { return deleteRaces(seed, rules.Off{OneDelete: true}) })
}

// Each of three proxies is nearest to another master, and deletes the copy there.
func TestSimulatedSplitDeleteHasNoWinner(t *testing.T) {
	const n = 3
	var replies []bool
	s := newKeyspaceSim(1, simConfig{masters: n, proxies: n, calm: true})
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
					e.on(slot).swap("DEL", redlock.Swap{Key: []byte(e.key), Other: redlock.Leaf{Effect: redlock.Delete}}, func(out redlock.Outcome, _ bool) {
						replies = append(replies, out.Applied)
					})
				})
			}
			e.verify = func() { e.want("") }
		})
	})
	if report(t, 1, s.finish(s.now+millis(6000))); len(replies) != n || slices.Contains(replies, true) {
		t.Errorf("the DELs answered %v; if %q is fixed, delete it", replies, expected.SplitDelete)
	}
}

// deleteWasSplit recognizes [expected.SplitDelete] for a DEL that was sent through a proxy at some time.
func (s *sim) deleteWasSplit(key string, own *simProxy, sent time.Duration) bool {
	for _, log := range s.end.grants {
		var deleters []*simProxy
		for _, g := range log.removals {
			if g.at >= sent && string(g.call.Table.Key) == key {
				deleters = append(deleters, g.link.proxy)
			}
		}
		if isSplit(deleters, own, len(s.members())/2+1) {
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
