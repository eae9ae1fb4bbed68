package masters

import (
	"testing"

	"redlock-proxy/redlock/internal/rules"
)

// In these scenes a freeze keeps proxy 0 from completing a grant: see redlock/vouch.go.

// grantBesideFreeze stores a value on m0 and m1, while the key is frozen on m2.
func (e *episode) grantBesideFreeze() {
	e.healthyFrom += e.cfg.times().Command()
	e.freezeOn(2)
	e.on(0).mustApply(0, lockSwap(e.key, "100"))
}

// frozenGrantLoses takes m0 away, and reads the key through another proxy.
func frozenGrantLoses(fail func(*episode)) func(*episode) {
	return func(e *episode) {
		e.grantBesideFreeze()
		e.at(5, func() { fail(e) })
		e.at(10, func() { e.on(1).want("100") })
	}
}

// frozenGrantReleased has a release delete the copy on m0 and miss the one on m1. Proxy 0 hears one
// of the masters late.
func frozenGrantReleased(slow, delay int) func(*episode) {
	return func(e *episode) {
		e.grantBesideFreeze()
		e.at(10, func() {
			e.masters[0].miss()
			e.delayAnswers(0, delay, slow)
		})
		e.at(500, func() { e.on(1).want("") })
	}
}

func TestSimulatedVouchingRules(t *testing.T) {
	for name, tt := range map[string]struct {
		off   rules.Off
		scene func(*episode)
	}{
		"witness stops":    {rules.Off{Vouch: true}, frozenGrantLoses(func(e *episode) { e.masters[0].vanish() })},
		"witness hangs":    {rules.Off{Vouch: true}, frozenGrantLoses(func(e *episode) { e.stallMasters(millis(never), 0) })},
		"witness lacks it": {rules.Off{Witnessed: true}, frozenGrantReleased(2, 400)},
	} {
		t.Run(name, func(t *testing.T) {
			run := keyspaceScene(tt.scene)
			checkSeeds(t, 4, run)
			firstViolation(t, func(seed uint64) *sim { return run(seed, tt.off) })
		})
	}
}

func TestSimulatedVouchingWaitsForASlowWitness(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(frozenGrantReleased(0, 45)))
}
