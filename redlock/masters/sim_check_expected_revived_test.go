package masters

import (
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file recognizes [expected.RevivedAttempt].

// isRevivedAttempt reports whether only a resync after a data loss has given an attempt its quorum.
func (s *sim) isRevivedAttempt(key string, id redlock.GrantID) bool {
	log, half := s.end.grants[grantAt{key, id}], len(s.members())/2
	return countOf(log.stored) <= half && countOf(log.stored|log.resynced) > half
}

// Only m1 stores the first attempt, and its proxy never hears that. Before the next attempt arrives,
// m2 is resynchronized after a data loss, and another client takes the value with GETDEL.
func TestSimulatedRevivedAttempt(t *testing.T) {
	var stored bool
	var taken []redlock.State
	s := keyspaceScene(func(e *episode) {
		e.key, e.healthyFrom = string(simKey), millis(15_000)
		take := func() {
			getdel := redlock.Swap{Key: simKey, Other: redlock.Leaf{Effect: redlock.Delete}, Shows: true}
			e.on(1).swap("GETDEL", getdel, func(out redlock.Outcome, _ bool) { taken = append(taken, out.State) })
		}
		restartsEmpty(e.masters[2], nil)
		e.cut(1, 2, 300) // so that the resync begins after the first attempt has ended
		e.cut(2, 2, 10_000)
		e.at(300, func() {
			e.masters[0].plant("rival")
			e.masters[2].plant("rival")
			e.delayAnswers(0, never, 1)
			e.delayAnswers(0, 985, 2)
			e.on(0).swap("SETNX", e.acquireForLong("a"), func(out redlock.Outcome, _ bool) { stored = out.Applied })
		})
		e.at(1000, func() { e.cut(0, 1, 10_000) })
		e.at(1290, func() {
			e.masters[0].miss()
			e.masters[2].miss()
			e.block(0, 0, 400)
			e.block(0, 2, 400)
			e.on(1).script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) { take() })
		})
		e.verify = take
	})(1, rules.Off{})
	report(t, 1, s)
	if !stored || len(taken) != 2 || string(taken[0].Value) != "a" || string(taken[1].Value) != "a" {
		t.Fatalf("got %+v and stored %v; if %q is fixed, delete it", taken, stored, expected.RevivedAttempt)
	}
	if key := string(simKey); !s.isRevivedAttempt(key, taken[0].ID) || s.isRevivedAttempt(key, taken[1].ID) {
		t.Errorf("the recognizer must accept only the first of %+v", taken)
	}
}
