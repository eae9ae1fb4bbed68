package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/compare/internal/history"
)

func TestVerdictOfACell(t *testing.T) {
	type tallies = map[string]tally
	of := func(h harm, n int) (t tally) { t.counts[h] = n; return t }
	for _, tt := range []struct {
		name            string
		fault           *fault
		build, baseline tallies
		err             error
		want            string // part of a problem; empty if the cell passes
	}{
		{name: "noise", fault: proxyKill, build: tallies{"redsync": of(leftHeld, 19)}, baseline: tallies{"redsync": of(leftHeld, 2)}},
		{name: "a slightly longer outage", fault: proxyPartition, build: tallies{"spring": of(failedCalls, 3000)}, baseline: tallies{"spring": of(failedCalls, 2500)}},
		{name: "an improvement", fault: proxyKill, baseline: tallies{"shedlock": {unexplained: 1}, "spring": of(lostLocks, 50)}},
		{name: "a second holder with a listed cause", fault: proxyKill, build: tallies{"shedlock": of(delHolders, 2)}},
		{name: "many of those", fault: proxyKill, build: tallies{"shedlock": of(delHolders, 20)}, want: "second holders (DEL) for shedlock"},
		{name: "one without a cause in both builds", fault: proxyKill, build: tallies{"shedlock": {unexplained: 1}}, baseline: tallies{"shedlock": {unexplained: 1}}, want: "without a listed cause"},
		{name: "one of a lock that compares its token, in both builds", fault: proxyKill, build: tallies{"spring": of(tokenHolders, 1)}, baseline: tallies{"spring": of(tokenHolders, 1)}, want: "compare their token"},
		{name: "a few errors when a standby is cut off", fault: standbyPartition, build: tallies{"spring": of(failedCalls, 7)}, want: "errors for spring"},
		{name: "harm that moves to another library", fault: proxyKill, build: tallies{"redisson": of(leftHeld, 20)}, baseline: tallies{"spring": of(leftHeld, 20)}, want: "left held for redisson"},
		{name: "a little harm to several libraries", fault: proxyKill, build: tallies{"redisson": of(lostLocks, 9), "spring": of(lostLocks, 9)}, want: "lost for all libraries"},
		{name: "a few errors when a master fails", fault: masterKill, build: tallies{"spring": of(failedCalls, 7)}, want: "errors for spring"},
		{name: "a blind observer", fault: masterEmpty, want: "observer"},
		{name: "an incomplete trial", fault: proxyKill, err: errors.New("proxy-1 has ended"), want: "proxy-1 has ended"},
	} {
		r := row{cell: cell{fault: tt.fault}, err: tt.err}
		r.add(buildSystem, resultOf(tt.build))
		r.add(baselineSystem, resultOf(tt.baseline))
		r.confirmation = &row{}
		for range confirmingRounds {
			r.confirmation.add(buildSystem, resultOf(tt.build))
			r.confirmation.add(baselineSystem, resultOf(tt.baseline))
		}
		if got := strings.Join(r.problems(), "; "); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func resultOf(byLibrary map[string]tally) (r result) {
	r.add(result{byLibrary: byLibrary})
	return r
}

func TestUnconfirmedSuspicionPassesAndIsNamed(t *testing.T) {
	for f, want := range map[*fault]string{
		proxyKill:  "passed; not confirmed in new trials: errors for all libraries: 99",
		masterKill: "errors for all libraries: 99", // a masked fault needs no confirmation
	} {
		r := row{cell: cell{fault: f}, confirmation: &row{}}
		r.add(buildSystem, resultOf(map[string]tally{"spring": {counts: [harmCount]int{failedCalls: 99}}}))
		for range confirmingRounds {
			r.confirmation.add(buildSystem, result{})
			r.confirmation.add(baselineSystem, result{})
		}
		if got := formatVerdict(r); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q at its start", f.name, got, want)
		}
	}
}

func TestSecondHolderInANewTrialFailsItsCell(t *testing.T) {
	for want, harmed := range map[string]tally{
		"second holders of locks that compare their token: 1": {counts: [harmCount]int{tokenHolders: 1}},
		"second holders without a listed cause: 1":            {unexplained: 1},
	} {
		r := row{cell: cell{fault: proxyKill}, confirmation: &row{}}
		r.confirmation.add(buildSystem, resultOf(map[string]tally{"spring": harmed}))
		if got := formatVerdict(r); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSecondHoldersAreCountedByTheKindOfRelease(t *testing.T) {
	call := func(client string, op history.Op, second int64) history.Call {
		return history.Call{Client: client, Op: op, Began: time.Unix(second, 0), Ended: time.Unix(second, 1), Answer: history.Yes}
	}
	calls := []history.Call{call("a", history.Acquire, 1), call("b", history.Acquire, 2), call("a", history.Release, 3), call("b", history.Release, 4)}
	for kind, want := range map[history.ReleaseKind]string{history.ByToken: "1 + 0 /", history.ByDel: "0 + 1 /"} {
		if got := tallyOf(&history.Key{Release: kind, Calls: calls}, history.Fault{}).String(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q at its start", got, want)
		}
	}
}

func TestConfirmationJudgesTrials(t *testing.T) {
	for _, tt := range []struct {
		name            string
		build, baseline [confirmingRounds]int
		want            bool
	}{
		{"one unlucky trial", [...]int{91, 0, 1, 0, 0, 0, 0, 0, 0, 1, 0, 0}, [confirmingRounds]int{1}, false},
		{"clients that stay by chance", [...]int{280, 280, 160, 280, 40, 160, 280, 160, 160, 280, 40, 160}, [...]int{160, 40, 160, 280, 40, 160, 40, 160, 280, 160, 40, 160}, false},
		{"a little harm in every trial", [...]int{3, 1, 2, 2, 4, 1, 3, 2, 1, 2, 5, 2}, [confirmingRounds]int{1, 2}, true},
		{"harm in half of the trials", [confirmingRounds]int{17, 9, 12, 8, 20, 11}, [confirmingRounds]int{}, true},
	} {
		var r row
		for i := range confirmingRounds {
			r.add(buildSystem, result{tally: tally{counts: [harmCount]int{failedCalls: tt.build[i]}}})
			r.add(baselineSystem, result{tally: tally{counts: [harmCount]int{failedCalls: tt.baseline[i]}}})
		}
		if got := r.confirms(comparison{harm: failedCalls, libraries: allLibraries}); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestTimeWithoutAGrant(t *testing.T) {
	key := &history.Key{Library: "redsync"}
	acquires := func(client, answer string, seconds ...int64) {
		for _, s := range seconds {
			key.Calls = append(key.Calls, history.Call{Client: client, Op: history.Acquire, Ended: time.Unix(s, 0), Answer: answer})
		}
	}
	acquires("recovers", history.Yes, 1, 19, 14, 16)
	acquires("stays out", history.Yes, 11, 30)
	acquires("stays out", history.No, 12, 15)
	got := judge(map[string]*history.Key{"k": key}, history.Fault{Began: time.Unix(10, 0)}, time.Unix(20, 0))
	if got.outage != 3*time.Second || got.clientGap != 9*time.Second {
		t.Errorf("got %v for all clients and %v for one, want 3s and 9s", got.outage, got.clientGap)
	}
}
