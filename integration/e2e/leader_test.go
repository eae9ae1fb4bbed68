package e2e

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// leaders are the examples of a leader election, by language. Their lease is 9 s.
var leaders = map[string][]string{
	"python": {"../clients/python/.venv-redis8/bin/python", "../clients/python/leader.py"},
	"node":   {"node", "../clients/node/leader.js"},
	"go":     {"../clients/go/.build/leader"},
	"java":   {"java", "-cp", "../clients/java/plain/target/classes:../clients/java/plain/target/lib/*", "locks.plain.Leader"},
}

// election is one among processes of a language.
type election struct {
	language string
	url      string // a database of its own
	runs     []*harness.Process
}

// ledStep is what a leader did.
type ledStep struct {
	at     int64 // Unix time in milliseconds
	number int64 // of its lock
	run    int
}

// join starts one more process.
func (e *election) join(t *testing.T) {
	t.Helper()
	command := leaders[e.language]
	p, err := harness.Start(command[0], command[1:], "REDIS_URL="+e.url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	e.runs = append(e.runs, p)
}

var stepLine = regexp.MustCompile(`(?m)^leads (\d+) (\d+)$`)

// steps are what all leaders did, in the order of time.
func (e *election) steps() (all []ledStep) {
	for run, p := range e.runs {
		for _, m := range stepLine.FindAllStringSubmatch(p.Log(), -1) {
			at, _ := strconv.ParseInt(m[1], 10, 64)
			number, _ := strconv.ParseInt(m[2], 10, 64)
			all = append(all, ledStep{at, number, run})
		}
	}
	slices.SortFunc(all, func(a, b ledStep) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.number, b.number)) })
	return all
}

// awaitStep waits until some leader does something, from a time on.
func (e *election) awaitStep(t *testing.T, since time.Time) (last ledStep) {
	t.Helper()
	eventually(t, 3*time.Minute, func() error { // most of it for a JVM to start on a busy machine
		if all := e.steps(); len(all) > 0 {
			last = all[len(all)-1]
		}
		if last.at <= since.UnixMilli() {
			return fmt.Errorf("%s: nobody leads", e.language)
		}
		return nil
	})
	return last
}

// check looks for two leaders at a time: each has a larger number than those before.
func (e *election) check(t *testing.T) {
	t.Helper()
	var last ledStep
	for _, s := range e.steps() {
		if s.number < last.number || s.number == last.number && s.run != last.run {
			t.Errorf("%s: %+v comes after %+v", e.language, s, last)
		}
		last = s
	}
	if t.Failed() {
		for run, p := range e.runs {
			t.Logf("%s, process %d:\n%s", e.language, run, tail(p.Log(), 10))
		}
	}
}

// TestLeadersInEveryLanguage: there is at most one at any time, whoever is killed, stopped
// or replaced, and always a new one.
func TestLeadersInEveryLanguage(t *testing.T) {
	tier.Set(t, tier.Apps)
	for _, command := range leaders {
		if _, err := exec.LookPath(command[0]); err != nil {
			missing(t, command[0]+", which go run ./clients/run -install makes")
		}
	}
	m := startMasters(t, 3)
	b, proxies := startBalanced(t, m)
	var elections []*election
	for language := range leaders {
		e := &election{language: language, url: fmt.Sprintf("redis://%s/%d", b.Addr(), len(elections))}
		e.join(t)
		e.join(t)
		elections = append(elections, e)
	}
	// all waits for a step of each election from now on.
	all := func(what string) (last []ledStep) {
		t.Helper()
		began := time.Now()
		for _, e := range elections {
			last = append(last, e.awaitStep(t, began))
			t.Logf("%s: %s has a leader after %v", what, e.language, time.Since(began))
		}
		return last
	}
	for i, first := range all("start") {
		elections[i].runs[first.run].Kill()
		elections[i].join(t)
	}
	all("leaders killed")
	m[2].Signal(syscall.SIGSTOP)
	time.Sleep(5 * time.Second) // each has renewed its lock
	all("a master stopped")
	m[2].Thaw()
	// On a busy machine a process may be stopped for longer than its lock lasts, but hardly
	// each time.
	for lost, try := true, 1; lost; try++ {
		before := all("before proxies are replaced")
		for i := range proxies {
			proxies[i] = replace(t, b, m, proxies[i])
		}
		lost = false
		for i, now := range all("proxies replaced") {
			lost = lost || now.number != before[i].number
		}
		if lost && try == 3 {
			t.Fatal("locks are lost whenever proxies are replaced")
		}
	}
	for _, p := range proxies {
		p.Signal(syscall.SIGSTOP)
		time.Sleep(10 * time.Second) // longer than a lease: nobody tells those that it serves
		all("a proxy stopped")
		p.Thaw()
	}
	for _, e := range elections {
		e.check(t)
	}
}
