package masters

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/membership"
)

func (m *simMaster) sealed() bool { return strings.HasPrefix(m.stored().Change, "left-") }

// changeAsIn050 makes the proxy write a change to all masters at once, and seal none.
func (p *simProxy) changeAsIn050() { p.reconciler.config.Off = rules.Change{Seal: true, Order: true} }

// lossBeforeStoring has a master of four fail just before it would store a change.
func lossBeforeStoring(c SetChange) func(int, func(*simMaster)) func(*simConfig) {
	return func(victim int, fault func(*simMaster)) func(*simConfig) {
		return changeScene(4, func(s *sim) {
			s.block(0, victim, 50)
			s.block(1, victim, 50)
			s.at(10, func() { fault(s.masters[victim]) })
			s.command(0, c)
			s.wantService(5000, 0)
		})
	}
}

// sameLeaver has a 0.5.0 proxy store a removal of m3 on m0 alone. The other proxy, which does not
// reach m0, begins the same removal. The first one reads the records before m3 is sealed.
func sameLeaver(s *sim) {
	s.proxies[1].changeAsIn050()
	s.block(0, 0, 400)
	s.block(1, 1, 100)
	s.block(1, 2, 100)
	s.block(1, 3, 800)
	s.command(1, SetChange{Remove: "m3"})
	s.command(0, SetChange{Remove: "m3"})
	s.at(20, func() { s.cut(0, 0, 400); s.block(0, 3, 150) })
	s.at(50, func() { s.delayAnswers(1, 250, 1, 2) })
	s.wantService(5000, 3)
}

func TestSimulatedLossWhileOneOfFourLeaves(t *testing.T) {
	for _, c := range []SetChange{{Remove: "m0"}, {Remove: "m3"}, {Remove: "m0", Add: "m4"}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) { forEachLoss(t, 4, lossBeforeStoring(c)) })
	}
	catches(t, map[string]func(*simConfig){
		"seal":  withoutRule(rules.Change{Seal: true}, lossBeforeStoring(SetChange{Remove: "m3"})(1, (*simMaster).vanish)),
		"order": withoutRule(rules.Change{Order: true}, changeScene(4, sameLeaver)),
	})
}

// The first remaining master and the commanding proxy fail when two masters have the change.
func TestSimulatedSealByAnotherProxy(t *testing.T) {
	play(t, 2, changeScene(4, func(s *sim) {
		s.cut(1, 0, never)
		s.command(0, SetChange{Remove: "m3"})
		s.once(func() bool { return s.masters[1].stored().Epoch > 0 }, func() {
			s.proxies[0].die()
			s.masters[0].vanish()
		})
		s.wantService(2000, 3)
	}))
}

// A rival has reached only m2, and both proxies die. Nothing but the seal tells a new one which change has won.
func TestSimulatedDeathAfterTheSealBesideARival(t *testing.T) {
	play(t, 2, changeScene(4, func(s *sim) {
		s.proxies[1].changeAsIn050()
		for _, m := range []int{0, 1, 3} {
			s.block(1, m, never)
		}
		s.block(0, 2, never)
		s.command(1, SetChange{Remove: "m0"})
		s.command(0, SetChange{Remove: "m3"})
		s.once(s.masters[3].sealed, func() {
			if x, y := s.masters[0].stored(), s.masters[2].stored(); x.Decided || y.Epoch != 1 || x.SameSet(y) {
				s.fault("got %+v and %+v, want undecided rivals", x, y)
			}
			s.proxies[0].die()
			s.proxies[1].die()
			s.revive(0)
		})
		s.wantService(7000, 3)
	}))
}

// Data loss can undo a change after its seal was sent. The sealed master must vote in the next set.
func TestSimulatedMemberWithTheSealOfALostChange(t *testing.T) {
	play(t, 1, changeScene(4, func(s *sim) {
		m := s.masters[3]
		s.block(0, 3, 50)
		s.block(1, 3, 50)
		s.command(0, SetChange{Add: "m4"})
		sealed := strings.Replace(string(m.record()), `"epoch":0`, `"epoch":0,"change":"left-lost"`, 1)
		m.set(membership.RecordKey(simQuorum), []byte(sealed), 0)
		s.at(5000, func() {
			if !m.votes() {
				s.fault("m3 does not vote: %s", m.links[0].Down())
			}
		})
	}))
}
