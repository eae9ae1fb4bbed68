package masters

import (
	"testing"

	"redlock-proxy/internal/testenv/expected"
)

// This file recognizes placeholders on a majority in rolling restarts, which accept no excuse. The cause is
// [expected.StackedPlaceholders] if the second master lost its data, and [expected.RestartedVote] if it did not.

// hasPlaceholder reports whether the master abstains on a key.
func (m *simMaster) hasPlaceholder(key string) bool {
	l := m.held(key).Frozen
	return l != nil && l.Tag.IsPlaceholder()
}

// noteRestartBesidePlaceholders records the keys on which another member abstains as a master restarts.
func (e *simEnd) noteRestartBesidePlaceholders(restarted *simMaster, cause expected.Failure) {
	for key := range e.lostVote {
		for _, m := range restarted.s.members() {
			if m != restarted && m.hasPlaceholder(key) {
				e.stacked[key] = cause
			}
		}
	}
}

// stackedPlaceholders reports whether such a restart has left placeholders on a majority. With two
// masters, bothAbstain decides instead.
func (e *simEnd) stackedPlaceholders(members []*simMaster, key string) bool {
	abstaining := 0
	for _, m := range members {
		if m.hasPlaceholder(key) {
			abstaining++
		}
	}
	return e.stacked[key] != "" && members[0].s.cfg.maintenance() && len(members) > 2 && abstaining > len(members)/2
}

// restartBesidePlaceholder grants a lock on m1 and m2 beside an orphan on m0, and empties m2, which
// gets a placeholder. It restarts m1 as soon as m2 votes again.
func restartBesidePlaceholder(restart restartKind) *sim {
	return runChecked(func(s *sim) {
		s.cfg.length = 5 * s.cfg.times().Dispute()
		first, second := s.masters[2], s.masters[1]
		s.masters[0].plant("orphan")
		first.plant("a")
		second.plant("a")
		restartsEmpty(first, nil)
		first.afterResync(func() {
			s.cfg.rolling = restart // from here on, the checker accepts no excuse
			s.once(s.mayStop, func() { restart(second, nil) })
		})
	})
}

func TestSimulatedStackedPlaceholders(t *testing.T) {
	wantOnlyFailure(t, restartBesidePlaceholder(restartsEmpty), expected.StackedPlaceholders)
	wantOnlyFailure(t, restartBesidePlaceholder(restartsDurable), expected.RestartedVote)

	s := restartBesidePlaceholder(func(*simMaster, map[string]entry) {})
	if wantViolation(t, s, "keeps a"); len(s.count.failures) > 0 {
		t.Errorf("without a second restart: got %v, want only the violation", s.count.failures)
	}
}
