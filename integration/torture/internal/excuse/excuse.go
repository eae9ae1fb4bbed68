// Package excuse counts the outcomes that are neither a pass nor a violation, and limits how
// often each kind may occur. The check that excuses an outcome must have the evidence for it.
package excuse

import (
	"fmt"
	"slices"
	"sync"

	"redlock-proxy/internal/testenv/expected"
)

// Reason is a kind of outcome with its ceiling.
type Reason struct {
	name    string
	percent float64 // of the cases checked
	spare   int     // allowed in addition, because a short run has few cases
}

// The reasons. docs/limits.md lists the known limits behind them.
var (
	Undecided       = Reason{"undecided", 1, 0}
	DeniedByAttempt = Reason{"denied by another attempt", 15, 5}
	RolledBack      = Reason{"attempt seen before its rollback", 5, 3}
	DeletedLeftover = Reason{"delete of a leftover", 5, 3}
	Reappeared      = Reason{"released lock reappeared", 1, 2}
	FullWindow      = Reason{fmt.Sprintf("expected failure %q", expected.FullWindow), 0.02, 10} // one window holds back several commands
	LeftBehind      = Reason{"lock left after its history", 1, 2}
	LateRelease     = Reason{"freed by a release that outlasted its lock", 0.1, 3}
	StalledGrant    = Reason{"reply delayed by a stall of the machine", 0.1, 3}
	StalledServer   = Reason{"error while a server was stalled", 2, 100} // a stall fails all fifty contenders
)

// Tally counts by population, such as one workload's histories. The zero value is ready for
// concurrent use.
type Tally struct {
	mu      sync.Mutex
	checked map[string]int
	excused map[use]int
}

type use struct {
	population string
	Reason
}

// Count adds a case to a population, whatever its outcome.
func (t *Tally) Count(population string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.checked == nil {
		t.checked = map[string]int{}
	}
	t.checked[population]++
}

// Excuse records the outcome of a case that [Tally.Count] has counted.
func (t *Tally) Excuse(population string, r Reason) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.excused == nil {
		t.excused = map[use]int{}
	}
	t.excused[use{population, r}]++
}

// Report returns a line for each reason that was used in a population.
func (t *Tally) Report() (within, exceeded []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for u, n := range t.excused {
		total := t.checked[u.population]
		ceiling := u.spare + int(float64(total)*u.percent/100)
		line := fmt.Sprintf("%s: %d of %d %s, ceiling %d", u.name, n, total, u.population, ceiling)
		if n > ceiling {
			exceeded = append(exceeded, line)
		} else {
			within = append(within, line)
		}
	}
	slices.Sort(within)
	slices.Sort(exceeded)
	return within, exceeded
}
