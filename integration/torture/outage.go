//go:build linux

package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/stage"
)

// outage is a trial in which durable masters are away together, or return with old disks.
// After a step has failed, the others do nothing.
type outage struct {
	*trial
	outageKind
	rand   *rand.Rand
	holder *caller.Holder
	err    error

	// The masters, in a random order. A quorum survives the loss of first, but not also of second.
	first, second, rest []*stage.Master
}

// outages runs each kind on servers of its own. They mostly wait, so they run at once.
func (o options) outages() error {
	if o.masters < 3 || o.anyLoss {
		return errors.New("-outages needs at least three masters, and excludes -any-loss")
	}
	var trials []*outage
	for i, kind := range outageKinds {
		if !strings.Contains(kind.name, o.only) {
			continue
		}
		t := &outage{trial: &trial{options: o}, outageKind: kind, rand: rand.New(rand.NewPCG(o.seed, uint64(i)))}
		t.reports = filepath.Join(o.reports, fmt.Sprint("outage", i+1))
		if err := t.start(stage.Config{Monitor: o.verbose, Durable: func(int) bool { return true }}); err != nil {
			return err
		}
		defer func() { _ = t.stage.Close() }()
		trials = append(trials, t)
	}
	if len(trials) == 0 {
		return fmt.Errorf("no outage matches -fault %q", o.only)
	}
	var wg sync.WaitGroup
	for _, t := range trials {
		wg.Go(t.run)
	}
	wg.Wait()
	var failed []error
	for _, t := range trials {
		failed = append(failed, t.judge())
	}
	return errors.Join(failed...)
}

func (t *outage) run() {
	var masters []*stage.Master
	for _, i := range t.rand.Perm(t.masters) {
		masters = append(masters, t.stage.Masters[i])
	}
	spare := (t.masters - 1) / 2
	t.first, t.second, t.rest = masters[:spare], masters[spare:spare+1], masters[spare+1:]
	t.holder = caller.NewHolder(t.crew)
	t.awaitVotes(masters)
	t.script(t)
	t.awaitVotes(masters)
	t.step("keys are read", t.holder.Audit)
	t.pause(repairTime)
	t.step("keys are read after repair", t.holder.Audit)
	if t.err != nil {
		t.ledger.Violate("outage", t.err.Error())
	}
	t.checkLogs()
}

// checkLogs checks that the proxies report a restore if there was one, and only then.
func (t *outage) checkLogs() {
	reported := false
	for _, p := range t.stage.Proxies {
		reported = reported || strings.Contains(p.Log(), "data went back")
		t.check("proxies", 0, func() error { return bounded(p.Process()) })
	}
	if reported != t.restores {
		t.ledger.Violate("outage", fmt.Sprintf("a restore was logged: %v, want %v", reported, t.restores))
	}
}

func (t *outage) judge() error {
	r := t.result(map[string]int{t.name: 1})
	r.length = t.ledger.Now().Round(time.Second)
	if r.failed() {
		if err := t.writeReport(r); err != nil {
			return err
		}
	}
	return r.judge()
}

func (t *outage) step(what string, do func()) {
	if t.err == nil && len(t.ledger.Violations()) == 0 {
		t.event("%s", what)
		do()
	}
}

// pause waits for at least so long, and up to a second more.
func (t *outage) pause(least time.Duration) {
	t.step("pause", func() { time.Sleep(least + time.Duration(t.rand.Int64N(int64(time.Second)))) })
}

func (t *outage) each(masters []*stage.Master, what string, do func(*stage.Server) error) {
	for _, m := range masters {
		t.step(fmt.Sprintf("master %d %s", m.Place+1, what), func() { t.err = do(m.Server()) })
	}
}

// halt stops each master cleanly or kills it. Neither loses a write.
func (t *outage) halt(masters []*stage.Master) {
	t.each(masters, "stops", func(s *stage.Server) error {
		if t.rand.IntN(2) == 0 {
			return s.Stop()
		}
		s.Kill()
		return nil
	})
}

func (t *outage) boot(masters []*stage.Master) { t.each(masters, "starts", (*stage.Server).Start) }

func (t *outage) awaitVotes(masters []*stage.Master) {
	for _, m := range masters {
		t.step(fmt.Sprintf("waiting for the vote of master %d", m.Place+1), func() {
			t.err = harness.Eventually(votesWithin, func() error { return m.Readmitted(stage.Admission{}) })
		})
	}
}

func (t *outage) take(ttl time.Duration) { t.step("locks are taken", func() { t.holder.Take(ttl) }) }

func (t *outage) replace(proxies []*stage.Proxy) {
	for _, p := range proxies {
		t.step(fmt.Sprintf("proxy %d is replaced", p.Number+1), func() { t.err = p.Restart(func() {}) })
	}
}
