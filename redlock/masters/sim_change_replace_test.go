package masters

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/membership"
)

func (c *simIO) hasOnlyNewProxies(context.Context) bool { return !c.l.s.cfg.legacy }

func (c *simIO) findOtherQuorum() bool { return false }

func lossDuringReplace(victim int, fault func(*simMaster)) func(*simConfig) {
	return changeScene(3, func(s *sim) {
		s.command(0, SetChange{Remove: "m0", Add: "m3"})
		s.at(400, func() { fault(s.masters[victim]) })
		s.wantService(5000, 0)
	})
}

func TestSimulatedLossDuringReplace(t *testing.T) {
	forEachLoss(t, 4, lossDuringReplace)
	catches(t, map[string]func(*simConfig){
		"add first": withoutRule(rules.Change{AddFirst: true}, lossDuringReplace(1, (*simMaster).vanish)),
		"witness":   withoutRule(rules.Change{Witness: true}, changeScene(3, forgottenSecondStep)),
		"pair":      withoutRule(rules.Change{Pair: true}, zoneLoss(0, replacementSteps["begun"], (*simMaster).vanish)),
	})
}

// forgottenSecondStep has m0 and m1 end a replacement and grant a lock while the other zone is cut off.
// Then m0 restarts from an earlier snapshot, and the proxy of that zone reaches all but m1.
func forgottenSecondStep(s *sim) {
	m := s.masters[0]
	m.durable = false
	s.cut(1, 3, never)
	s.command(0, SetChange{Remove: "m2", Add: "m3"})
	s.once(func() bool { return s.masters[3].admitted().Admits() }, func() {
		record := slices.Clone(m.record())
		s.cut(0, 0, 3000)
		s.cut(0, 1, never)
		s.cut(1, 2, never)
		s.succeeds(2000, 1, "the acquire in the new set", lockSwap("late", "b"))
		s.at(2500, func() {
			s.cut(1, 0, never)
			m.lose(m.restartEmpty)
			m.set(membership.RecordKey(simQuorum), record, 0)
		})
		s.try(7000, 0, lockSwap("late", "rival"), func() { s.fault("a held lock was granted again") })
	})
}

var replacementSteps = map[string]func(*simMaster) bool{
	"begun":     func(m *simMaster) bool { return m.stored().Epoch == 1 },
	"resyncing": func(m *simMaster) bool { return m.s.now > millis(600) },
	"admitted":  func(m *simMaster) bool { return m.index == 3 && m.admitted().Admits() },
	"ending":    func(m *simMaster) bool { return m.stored().Epoch == 2 },
}

// zoneLoss takes the leaver, the joiner and the commanding proxy away once a master has reached a step.
// No acquire through the other proxy may fail.
func zoneLoss(leaver int, step func(*simMaster) bool, fault func(*simMaster)) func(*simConfig) {
	return changeScene(3, func(s *sim) {
		s.command(0, SetChange{Remove: s.masters[leaver].name(), Add: "m3"})
		s.once(func() bool { return slices.ContainsFunc(s.masters, step) }, func() {
			s.proxies[0].die()
			fault(s.masters[leaver])
			fault(s.masters[3])
			for ms := 0; ms < 3000; ms += 100 {
				s.succeeds(ms, 1, fmt.Sprint("the acquire after ", ms, " ms"), lockSwap(fmt.Sprint("during", ms), "b"))
			}
		})
		s.wantService(5000, 3)
	})
}

func TestSimulatedZoneLossDuringReplace(t *testing.T) {
	faults := map[string]func(*simMaster){"reset": (*simMaster).vanish, "silent": func(m *simMaster) { m.stopped = millis(never) }}
	for when, step := range replacementSteps {
		for how, fault := range faults {
			for _, leaver := range []int{0, 2} {
				t.Run(fmt.Sprint(when, " ", how, " ", leaver), func(t *testing.T) { play(t, 1, zoneLoss(leaver, step, fault)) })
			}
		}
	}
}

func TestSimulatedLongReplaceFinishesWithoutItsProxy(t *testing.T) {
	play(t, 1, changeScene(3, func(s *sim) {
		s.command(0, SetChange{Remove: "m1", Add: "m3"})
		s.at(400, func() { s.masters[3].stopped = s.now + fillTimeout + millis(5000) })
		s.at(10_000, s.proxies[0].die)
		s.wantService(34_000, 4)
		s.wantService(42_000, 3)
	}))
}
