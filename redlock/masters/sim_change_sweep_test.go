package masters

import (
	"cmp"
	"testing"
	"time"
)

// afterRecordWrites calls f once the masters' records have changed n times, if that happens within 6 s.
func (s *sim) afterRecordWrites(n int, f func()) {
	seen := map[*simMaster]string{}
	s.poll(300*time.Microsecond, func() bool {
		for _, m := range s.masters {
			if was, ok := seen[m]; !ok || was != string(m.record()) {
				if seen[m] = string(m.record()); ok {
					n--
				}
			}
		}
		return n <= 0 || s.now > millis(6000)
	}, f)
}

// TestSimulationOfLossDuringChange has any one master fail at any step of a change. No delayed restart may follow.
func TestSimulationOfLossDuringChange(t *testing.T) {
	changes := []struct {
		members, writes int
		adds, removes   bool
	}{{3, 10, true, false}, {3, 16, true, true}, {4, 6, false, true}, {4, 10, true, true}, {5, 40, false, true}, {5, 12, true, true}}
	faults := []func(*simMaster){(*simMaster).vanish, (*simMaster).fail, func(m *simMaster) { m.stopped = millis(never) }, (*simMaster).fail}
	runSchedules(t, cmp.Or(*simSchedules/10, 1), func(seed uint64) *sim {
		kind := changes[seed%uint64(len(changes))]
		return runSeed(seed, changeScene(kind.members, func(s *sim) {
			var c SetChange
			if kind.adds {
				c.Add = s.masters[kind.members].name()
			}
			if kind.removes {
				c.Remove = s.masters[s.rand.IntN(kind.members)].name()
			}
			s.command(0, c)
			s.afterRecordWrites(s.rand.IntN(kind.writes), func() {
				faults[s.rand.IntN(len(faults))](s.masters[s.rand.IntN(len(s.masters))])
			})
			s.wantService(13_000, 0)
		}))
	})
}
