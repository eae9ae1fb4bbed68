package masters

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

// noteWithdrawals marks the masters whose admission a stored record ends as the proxy has proposed.
func (p *simProxy) noteWithdrawals(record []byte) {
	config := &p.reconciler.config
	for _, ended := range config.Withdraw {
		r, err := config.Parse(record)
		for member, k := range config.Voters.Masters {
			if err == nil && r.Admitted[member] == (membership.Admission{Serial: ended.Serial + 1}) {
				p.links[k].master.withdrawn = true
			}
		}
	}
}

// noteDiscardedVote notes why a master that returns intact from an absence gets a placeholder.
func (e *simEnd) noteDiscardedVote(m *simMaster, key string) {
	var cause expected.Failure
	switch earlier, seen := e.discarded[key]; {
	case !m.s.cfg.withdraws || m.lacksData || seen && earlier == "":
	case m.withdrawn:
		cause = expected.WithdrawnVote
	case m.durable && m.restarts == 1:
		cause = expected.RestartedVote
	}
	e.discarded[key] = cause
}

// expectDiscardedVote reports whether only such a master could decide a key, and counts it once.
func (s *sim) expectDiscardedVote(key string) bool {
	found := s.end.discarded[key] != "" && s.end.undecidable(s.members(), key)
	if found && !s.end.counted[key] {
		s.end.counted[key] = true
		s.expectFailure(s.end.discarded[key], key)
	}
	return found
}

// expectDiscardedVotes is expectDiscardedVote for any of the episode's keys.
func (e *episode) expectDiscardedVotes() bool {
	return slices.ContainsFunc(slices.Sorted(maps.Keys(e.end.discarded)), func(key string) bool {
		return strings.HasPrefix(key, e.key) && e.expectDiscardedVote(key)
	})
}

// readSplitVote leaves a lock on m0 and m2 and its rival on m1, as a dying proxy can.
// It reads the key after an absence of m2.
func (s absenceScene) readSplitVote(absence func(absenceScene)) (value string) {
	e := &episode{keyspaceSim: s.keyspaceSim, key: "split"}
	for i, token := range []string{"holder", "rival", "holder"} {
		s.masters[i].set(e.key, []byte(token), redlock.Forever)
		s.masters[i].setTag(e.key, codec.Tag{ID: 1 << (20 + i%2)})
	}
	s.masters[2].vanish()
	absence(s)
	s.runFor(s.calmDown())
	s.masters[2].stopped = s.now
	s.runFor(s.repairBound())
	e.get(e.key, func(got string) { value = got })
	s.runFor(s.repairBound())
	return value
}

func TestSimulatedDiscardedVote(t *testing.T) {
	for name, tt := range map[string]struct {
		absence func(absenceScene)
		value   string
		want    failureCounts
	}{
		"withdrawn":   {absenceScene.withdraw, "", failureCounts{expected.WithdrawnVote: 1}},
		"restarted":   {func(s absenceScene) { restartsDurable(s.masters[2], nil) }, "", failureCounts{expected.RestartedVote: 1}},
		"only absent": {func(s absenceScene) { s.limitRate(12) }, "holder", nil},
	} {
		t.Run(name, func(t *testing.T) {
			var value string
			s := absenceSchedule(func(s absenceScene) { value = s.readSplitVote(tt.absence) }, func(*simProxy) {})(1)
			if report(t, 1, s); value != tt.value || !maps.Equal(s.count.failures, tt.want) {
				t.Errorf("got %q and %v, want %q and %v; delete the entry if it is fixed", value, s.count.failures, tt.value, tt.want)
			}
		})
	}
}

func TestSimulatedDiscardedVoteNeedsItsCause(t *testing.T) {
	for name, absence := range map[string]func(absenceScene){
		"not durable": func(s absenceScene) { s.masters[2].durable = false; s.masters[2].lose(s.masters[2].restartWhole) },
		"data loss":   func(s absenceScene) { s.withdraw(); s.masters[2].lose(s.masters[2].restartEmpty) },
	} {
		s := absenceSchedule(func(s absenceScene) { s.readSplitVote(absence) }, func(*simProxy) {})(1)
		if len(s.count.failures) > 0 || s.count.excused[excuseDisputed] != 1 {
			t.Errorf("%s: got %v and %v, want only a disputed key", name, s.count.failures, s.count.excused)
		}
	}
}
