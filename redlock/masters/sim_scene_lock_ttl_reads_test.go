package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// followedTTLRead has an extension to a minute reach m0 after lag milliseconds. Meanwhile proxy 1, which
// does not hear m2, gets a PTTL and another command of the same connection.
func followedTTLRead(lag int, want int64) func(*episode) {
	return func(e *episode) {
		extend := extendSwap(e.key, "a")
		extend.Mine.TTL = 60_000
		e.take(20_000, func() {
			e.at(10, func() {
				e.block(0, 0, lag)
				e.swap("extend", extend, func(redlock.Outcome, bool) { e.wantFollowedTTL(want) })
			})
		})
	}
}

func (e *episode) wantFollowedTTL(want int64) {
	e.block(1, 2, 1000)
	e.on(1).swap("PTTL", redlock.Swap{Key: []byte(e.key), Timed: true}, func(out redlock.Outcome, _ bool) {
		if ttl := out.State.TTL; ttl > want || ttl < want-1000 {
			e.fault("got %+v, want a TTL of %d", out, want)
		}
	}).Follow()
}

func TestSimulatedFollowedTTLReadIsRepeated(t *testing.T) {
	run := keyspaceScene(followedTTLRead(30, 60_000))
	checkSeeds(t, 4, run)
	firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Rewound: true}) })
}

func TestSimulatedFollowedTTLReadOutlastsALaggingMaster(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(followedTTLRead(900, 20_000)))
}
