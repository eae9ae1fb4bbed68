package masters

import (
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/resp/keyspace"
)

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
