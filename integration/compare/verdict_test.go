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
		{name: "a second holder with a listed cause", fault: proxyKill, build: tallies{"shedlock": of(secondHolders, 2)}},
		{name: "many of those", fault: proxyKill, build: tallies{"shedlock": of(secondHolders, 20)}, want: "second holders for shedlock"},
		{name: "one without a cause in both builds", fault: proxyKill, build: tallies{"spring": {unexplained: 1}}, baseline: tallies{"spring": {unexplained: 1}}, want: "without a listed cause"},
		{name: "harm that moves to another library", fault: proxyKill, build: tallies{"redisson": of(leftHeld, 20)}, baseline: tallies{"spring": of(leftHeld, 20)}, want: "left held for redisson"},
		{name: "a little harm to several libraries", fault: proxyKill, build: tallies{"redisson": of(lostLocks, 9), "spring": of(lostLocks, 9)}, want: "lost for all libraries"},
		{name: "a few errors when a master fails", fault: masterKill, build: tallies{"spring": of(failedCalls, 7)}, want: "errors for spring"},
		{name: "a blind observer", fault: masterEmpty, want: "observer"},
		{name: "an incomplete trial", fault: proxyKill, err: errors.New("proxy-1 has ended"), want: "proxy-1 has ended"},
	} {
		r := row{cell: cell{fault: tt.fault}, err: tt.err}
		r.results[buildSystem].add(result{byLibrary: tt.build})
		r.results[baselineSystem].add(result{byLibrary: tt.baseline})
		if got := strings.Join(r.problems(), "; "); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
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
