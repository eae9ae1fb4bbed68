package masters

import (
	"testing"
	"time"
)

// delayedRestart changes counters while m2 is withdrawn, and lets m2 return after a fault of m0.
// The counters must be current as soon as a quorum votes, even if m1 then answers last.
func (s absenceScene) delayedRestart(fault func(*simMaster)) {
	s.do(0, "INCR deleted", "INCR older", "INCR {g}deleted", "INCR {g}older")
	s.runFor(3 * time.Second)
	s.withdraw()
	s.do(1, "DEL deleted", "INCR older", "INCR newer", "INCR brief", "DEL brief", "DEL {g}deleted", "INCR {g}older")
	s.runFor(15 * time.Second)
	fault(s.masters[0])
	s.masters[2].stopped = s.now
	s.runFor(5 * time.Second)
	s.awaitDelayedRestart(2)
	s.expectCounts(1, []string{"deleted", "older", "newer", "brief", "{g}deleted", "{g}older"}, []int64{1, 3, 2, 1, 1, 3})
}

// awaitDelayedRestart returns shortly after a master votes again.
func (s absenceScene) awaitDelayedRestart(master int) {
	p := s.proxies[0]
	for time.Duration(p.links[master].u.votesAt.Load()) > p.Now()+2*thinPoll {
		s.passLongWait()
	}
	for limit := s.now + 3*thinPoll; !p.reaches(s.masters[master]) && s.now < limit; {
		s.runFor(millis(5))
	}
	s.runFor(s.between(0, 300))
}

// expectCounts increments each key while one master answers last.
func (s absenceScene) expectCounts(slowest int, keys []string, counts []int64) {
	for _, i := range s.rand.Perm(len(keys)) {
		s.block(0, slowest, 100)
		if got := s.do(0, "INCR "+keys[i]); got != counts[i] {
			s.fault("INCR %s: got %d, want %d", keys[i], got, counts[i])
			return
		}
	}
}

func TestSimulatedDelayedRestartAfterAWithdrawal(t *testing.T) {
	after := func(fault func(*simMaster), off bool) schedule {
		return absenceSchedule(func(s absenceScene) { s.delayedRestart(fault) }, func(p *simProxy) { p.reconciler.off.CatchUp = off })
	}
	empty := func(m *simMaster) { m.lose(m.restartEmpty) }
	t.Run("outage", func(t *testing.T) { runSchedules(t, *simKeyspace, after((*simMaster).vanish, false)) })
	t.Run("data loss", func(t *testing.T) {
		runSchedules(t, *simKeyspace, after(empty, false))
		seed := firstViolation(t, after(empty, true))
		report(t, seed, after(empty, false)(seed))
	})
}

// onlyCopyRestarts leaves a counter's last write on m0 alone, which restarts while m1 loses its data.
func (s absenceScene) onlyCopyRestarts() {
	s.do(0, "INCR older")
	s.runFor(3 * time.Second)
	s.cut(0, 2, 500)
	s.cut(1, 2, 500)
	s.do(0, "INCR older", "INCR newer")
	s.masters[0].durable = false
	s.masters[0].lose(s.masters[0].restartWhole)
	s.masters[1].lose(s.masters[1].restartEmpty)
	s.runFor(5 * time.Second)
	s.awaitDelayedRestart(1)
	s.expectCounts(0, []string{"older", "newer"}, []int64{3, 2})
}

func TestSimulatedDelayedRestartKeepsTheOnlyCopy(t *testing.T) {
	runSchedules(t, *simKeyspace, absenceSchedule(absenceScene.onlyCopyRestarts, func(*simProxy) {}))
}
