package masters

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// acceptAfterResync has m0 and m2 promise proxy 1 a ballot, while only m1 accepts the lower one of
// proxy 0. m0 then loses its data. If it votes with m1's value before proxy 1's Accept reaches m2,
// that value looks chosen, and the Accept replaces it.
func acceptAfterResync(pauseMs int) func(*episode) {
	return func(e *episode) {
		e.healthyFrom = 4 * time.Second
		e.cut(0, 2, never)
		e.cut(1, 1, never)
		e.beforeAccept = func() {
			e.block(0, 0, never)
			e.at(2, e.proxies[0].die)
			e.at(10, func() { e.incrementSlowly(pauseMs) })
		}
		e.proxies[0].keys.Do(scriptTask("INCRBY " + e.key + " 100"))
		e.at(15, func() {
			e.masters[0].lose(e.masters[0].flush)
			e.proxies[2].links[0].probe()
		})
		var shown []string
		read := func() { e.on(2).get(e.key, func(value string) { shown = append(shown, value) }) }
		e.at(1700+pauseMs, func() {
			e.delayAnswers(2, 1, 2) // m0 and m1 answer first
			read()
		})
		e.at(1900+pauseMs, func() {
			e.block(2, 0, 20)
			read()
		})
		e.verify = func() {
			if !slices.Equal(shown, []string{"100", "100"}) {
				e.fault("GET showed %q, want 100 twice", shown)
			}
		}
	}
}

// incrementSlowly has proxy 1 receive its promises after 900 ms, pause, send its Accept and die.
// The Accept reaches only m2, 950 ms later.
func (e *episode) incrementSlowly(pauseMs int) {
	p := e.proxies[1]
	e.delayAnswers(1, 900, 0, 2)
	e.at(5, func() { e.at(895, func() { p.pause(millis(pauseMs)) }) }) // just after the answers
	e.beforeAccept = func() {
		e.block(1, 0, never)
		e.block(1, 2, 950)
		e.at(1, p.die)
	}
	p.keys.Do(scriptTask("INCR " + e.key))
}

func TestLateAcceptReplacesNoChosenValue(t *testing.T) {
	t.Run("the resync waits for it", func(t *testing.T) {
		run := keyspaceScene(acceptAfterResync(0))
		checkSeeds(t, 8, run)
		hasty := keyspaceScene(func(e *episode) {
			for _, p := range e.proxies {
				p.reconciler.off.Uneven = true
			}
			acceptAfterResync(0)(e)
		})
		firstViolation(t, func(seed uint64) *sim { return hasty(seed, rules.Off{}) })
	})
	t.Run("a pause does not extend it", func(t *testing.T) { checkSeeds(t, 8, keyspaceScene(acceptAfterResync(600))) })
}
