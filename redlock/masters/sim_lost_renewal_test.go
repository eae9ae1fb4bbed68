package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// lostRenewal breaks all connections before a renewal is answered, so the rollback misses the
// renewed copies. The acquire is repeated, and must not take them for another client's lock.
func lostRenewal(unique, rival bool) func(*episode) {
	return func(e *episode) {
		e.useUniqueTokens(unique)
		if rival {
			e.masters[2].set(e.key, []byte("rival"), 30_000)
		}
		a := e.acquireLate(30_000, 100)
		e.AfterFunc(millis(100)+1, func() { e.isolate(0, 20) })
		for _, l := range e.proxies[0].links {
			e.at(110, l.fail)
		}
		e.verify = func() {
			if a.replies != 1 || a.denied {
				e.fault("got %d replies, denied %v; want one grant or error", a.replies, a.denied)
			}
		}
	}
}

func TestSimulatedAcquireIsNotDeniedByItself(t *testing.T) {
	for _, unique := range []bool{false, true} {
		for _, rival := range []bool{false, true} {
			t.Run(fmt.Sprintf("unique=%v,rival=%v", unique, rival), func(t *testing.T) {
				inBothFormats(t, func(t *testing.T, format simFormat) {
					checkSeeds(t, 8, func(seed uint64, _ rules.Off) *sim {
						s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, format: format, timeouts: defaultTimeouts, skip: skips{scrub: true}})
						s.healthyFrom = time.Second + s.cfg.times().Command()
						s.begin(lostRenewal(unique, rival))
						return s.finish(s.healthyFrom)
					})
				})
			})
		}
	}
}
