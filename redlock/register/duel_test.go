package register

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// The round trips between the proxies and the masters of newDistantRivals.
const nearTrip, farTrip = 320 * time.Millisecond, 380 * time.Millisecond

// newDistantRivals returns three proxies, each of which is nearest to another master. One master has
// no vote, so simultaneous Prepares split the promises. Repairs are off, because they would add rounds.
func newDistantRivals() *sim {
	s := newRivals(rules.Off{Heal: true})
	s.masters[2].abstains = true
	for p, r := range s.registers {
		for _, l := range r.Masters {
			l.(*link).detour = farTrip
		}
		r.Masters[p].(*link).detour = nearTrip
	}
	return s
}

func TestDuelsOnDistantMastersEnd(t *testing.T) {
	const keys, limit = 40, 20
	s := newDistantRivals()
	var took []time.Duration
	for key := range keys {
		began := s.now
		for _, r := range s.registers {
			op := appendOp(t, strconv.Itoa(key))
			report := op.Done
			op.Done = func(result Result, err error) {
				report(result, err)
				took = append(took, s.now-began)
			}
			r.Do(op)
		}
		s.runUntil(func() bool { return len(took) == (key+1)*len(s.registers) })
	}
	slices.Sort(took)
	got := took[len(took)*9/10] / farTrip
	t.Logf("the 90th percentile is %d round trips, and the maximum %d", got, slices.Max(took)/farTrip)
	if got > limit {
		t.Errorf("want a 90th percentile of at most %d", limit)
	}
}

func TestHotKeyOnDistantMastersGetsNoError(t *testing.T) {
	for _, workload := range []string{"counter", "polled lock"} {
		t.Run(workload, func(t *testing.T) {
			h := &hotKey{sim: newDistantRivals(), t: t, cycles: make([]int, 3)}
			for i := range 12 {
				hotClient(workload)(h, i%3)
			}
			h.run(500 * farTrip)
			t.Logf("%v cycles, and the slowest command took %v", h.cycles, h.slowest)
			if slices.Min(h.cycles) == 0 {
				t.Error("a proxy starves")
			}
		})
	}
}
