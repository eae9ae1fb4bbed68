package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
)

// A resync scans the tagged keys of an unchosen value twice. Here one of them is in dispute.
func TestResyncWaitsOnceForADisputeInAnUnchosenGroup(t *testing.T) {
	checkSeeds(t, 2, keyspaceScene(func(e *episode) {
		e.key = "{t}k"
		for i, token := range []string{"a", "b"} {
			e.masters[i].set(e.key, []byte(token), redlock.Forever)
			e.masters[i].setTag(e.key, codec.Tag{ID: 1 << (20 + i)})
			e.freezeOn(i)
		}
		for _, p := range e.proxies {
			p.reconciler.tidy = nil // it would complete the write
		}
		e.minorityWrite("INCR {t}other")
		e.loseThird(func() {})
	}))
}
