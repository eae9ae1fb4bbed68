package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/resp/keyspace"
)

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

// transactionCompletedByRival pauses a proxy after its commit, until another has applied it.
// The reply must still promise the whole TTL.
func transactionCompletedByRival(e *episode) {
	const ttl = 10_000
	other, replied, accepts := "z"+e.key[1:], false, 0
	var count func()
	count = func() {
		if accepts++; accepts < 4 { // two intents and the commit
			e.at(0, func() { e.beforeAccept = count })
			return
		}
		e.isolate(0, 1100) // its own patches arrive too late
		e.proxies[0].pause(millis(2500))
		e.at(1, func() { e.on(1).script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {}) })
	}
	e.beforeAccept, e.healthyFrom = count, millis(ttl+5000)
	e.on(0).script([]string{"SET " + e.key + " a PX 10000", "SET " + other + " a PX 10000"}, func(_ []keyspace.Reply, ok bool) {
		replied = ok
		e.at(ttl-10, func() { e.want("a") })
	})
	e.verify = func() {
		if e.want(""); !replied {
			e.fault("a committed transaction failed")
		}
	}
}

func TestSimulatedSlowRivals(t *testing.T) {
	for name, scene := range map[string]func(*episode){
		"release of two keys meets the next holder": pairReleaseMeetsNextHolder,
		"transaction completed by a rival":          transactionCompletedByRival,
	} {
		t.Run(name, func(t *testing.T) { checkSeeds(t, 8, keyspaceScene(scene)) })
	}
}
