package main

import (
	"fmt"
	"slices"
	"time"

	"redlock-proxy/integration/compare/internal/history"
)

// harm is a kind of count. Errors count calls; the others count keys, at most once per trial.
type harm int

const (
	tokenHolders harm = iota // second holders of locks whose release compares their token
	delHolders               // second holders of locks that are released with DEL
	leftHeld
	lostLocks
	failedCalls
	harmCount
)

func (h harm) String() string {
	return [...]string{"second holders (token)", "second holders (DEL)", "left held", "lost", "errors"}[h]
}

func (h harm) in(key *history.Key) int {
	found := false
	switch h {
	case tokenHolders:
		found = key.Release == history.ByToken && key.HadSecondHolder()
	case delHolders:
		found = key.Release == history.ByDel && key.HadSecondHolder()
	case leftHeld:
		found = key.IsLeftHeld()
	case lostLocks:
		found = key.WasLost()
	default:
		return key.Errors()
	}
	if found {
		return 1
	}
	return 0
}

// tally is what happened to the clients of some libraries.
type tally struct {
	counts      [harmCount]int
	unexplained int // of the delHolders, those without a listed cause
	grants      int
	clientGap   time.Duration // the longest time in which one client got no grant
}

func (t *tally) add(other tally) {
	for h := range harmCount {
		t.counts[h] += other.counts[h]
	}
	t.unexplained += other.unexplained
	t.grants += other.grants
	t.clientGap = max(t.clientGap, other.clientGap)
}

func (t tally) String() string {
	c := t.counts
	return fmt.Sprintf("%d + %d / %d / %d / %d", c[tokenHolders], c[delHolders], c[leftHeld], c[lostLocks], c[failedCalls])
}

// result is the outcome of one or more trials of a system. The zero value is empty.
type result struct {
	tally
	byLibrary map[string]tally
	outage    time.Duration // the longest time in which no client got a grant
}

func (r *result) addLibrary(name string, t tally) {
	r.tally.add(t)
	if r.byLibrary == nil {
		r.byLibrary = map[string]tally{}
	}
	t.add(r.byLibrary[name])
	r.byLibrary[name] = t
}

func (r *result) add(other result) {
	for name, t := range other.byLibrary {
		r.addLibrary(name, t)
	}
	r.outage = max(r.outage, other.outage)
}

func (r result) String() string {
	return fmt.Sprintf("%s; %.1f s, %.1f s", r.tally, r.outage.Seconds(), r.clientGap.Seconds())
}

// judge returns the result of a trial whose workers began no acquire after stopped.
func judge(keys map[string]*history.Key, fault history.Fault, stopped time.Time) (r result) {
	type clientOf struct{ library, name string }
	var all []history.Call
	byClient := map[clientOf][]history.Call{}
	for _, key := range keys {
		r.addLibrary(key.Library, tallyOf(key, fault))
		for _, call := range key.Calls {
			if call.Op == history.Acquire {
				client := clientOf{key.Library, call.Client}
				all, byClient[client] = append(all, call), append(byClient[client], call)
			}
		}
	}
	for client, acquires := range byClient {
		r.addLibrary(client.library, tally{clientGap: longestGap(acquires, fault.Began, stopped)})
	}
	r.outage = longestGap(all, fault.Began, stopped)
	return r
}

func tallyOf(key *history.Key, fault history.Fault) (t tally) {
	for h := range harmCount {
		t.counts[h] = h.in(key)
	}
	if key.Release == history.ByDel && key.HasUnexplainedHolder(fault) {
		t.unexplained = 1
	}
	for _, call := range key.Calls {
		if call.Granted() {
			t.grants++
		}
	}
	return t
}

// findingsOf names the kinds of harm in a key's history.
func findingsOf(key *history.Key, fault history.Fault) (findings []string) {
	t := tallyOf(key, fault)
	if t.unexplained > 0 {
		findings = append(findings, "UNEXPLAINED")
	}
	for h := range harmCount {
		if t.counts[h] > 0 {
			findings = append(findings, h.String())
		}
	}
	return findings
}

// longestGap returns the longest time without a grant between from and to.
func longestGap(acquires []history.Call, from, to time.Time) (longest time.Duration) {
	slices.SortFunc(acquires, func(a, b history.Call) int { return a.Ended.Compare(b.Ended) })
	last := from
	for _, call := range acquires {
		if call.Granted() && call.Ended.After(last) && call.Ended.Before(to) {
			longest, last = max(longest, call.Ended.Sub(last)), call.Ended
		}
	}
	return max(longest, to.Sub(last))
}
