//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/fault"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/stage"
)

// trial is one run: callers work while faults happen, then everything is
// repaired and must be as if nothing had been.
type trial struct {
	options
	noNamespaces string // why proxies have no network of their own
	ledger       *ledger.Ledger
	stage        *stage.Stage
	crew         *caller.Crew
	director     *fault.Director

	mu     sync.Mutex
	events []string
}

// mostPatience is how much longer a trial may take that waits for each kind of
// fault: on a busy machine, a master that forgot takes its time to vote again.
const mostPatience = 3 * time.Minute

func newTrial(o options) (*trial, error) {
	if o.slowOnly {
		return &trial{options: o}, nil
	}
	t := &trial{options: o, noNamespaces: harness.NoNamespaces()}
	if t.noNamespaces != "" && os.Getenv("CI") != "" {
		return nil, fmt.Errorf("no partitions: %s", t.noNamespaces)
	}
	if t.noNamespaces == "" {
		if err := harness.RemoveStaleNamespaces(); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// run is the whole trial. The error is of the harness, not of what it tests.
func (t *trial) run() (_ *result, err error) {
	cfg := stage.Config{Monitor: true, Namespaces: t.noNamespaces == "" && !t.slowOnly, SlowDisk: t.slowOnly}
	cfg.Durable = func(place int) bool { return t.slowOnly || place%2 == 1 }
	if err := t.start(cfg); err != nil {
		return nil, err
	}
	defer t.stage.Close()
	t.director = fault.New(t.stage, fault.Config{Seed: t.seed, AnyLoss: t.anyLoss, SlowOnly: t.slowOnly, Only: t.only, Events: t.event})

	if err := t.useHealthyMasters(); err != nil {
		return nil, err
	}
	if (t.runs(caller.Scripted) || t.anyLoss && t.workload == "") && t.masters > 2 {
		if err := t.runScripted(); err != nil {
			return nil, err
		}
	}
	if err := t.disturb(); err != nil {
		return nil, err
	}
	if t.bug && len(t.ledger.Violations()) > 0 {
		return t.result(t.director.Counts()), nil
	}
	expectedFailures := t.checkRecovery()
	r := t.result(t.director.Counts())
	r.expected = expectedFailures
	if missing := t.director.Missing(); t.complete && len(missing) > 0 && len(r.violations) == 0 {
		if err := t.writeReport(r); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("faults that never happened in %v: %s; see %s", t.length+mostPatience, strings.Join(missing, ", "), r.report)
	}
	if r.failed() {
		err = t.writeReport(r)
	}
	return r, err
}

// start completes the configuration from the options, and starts the servers.
func (t *trial) start(cfg stage.Config) (err error) {
	cfg.Binary, cfg.Masters, cfg.Proxies, cfg.Flags = t.binary, t.masters, t.proxies, append(t.flags(), cfg.Flags...)
	if t.stage, err = stage.Start(cfg); err != nil {
		return err
	}
	if t.ledger == nil {
		t.ledger = ledger.New()
	}
	t.crew = &caller.Crew{Ledger: t.ledger, Seed: t.seed, OpTimeout: t.timeout(), Slack: t.slack(),
		Strict: t.strict, SlowOnly: t.slowOnly, Only: t.workload, AnyLoss: t.anyLoss,
		Copied: t.stage.Copied, FullWindow: t.stage.FullWindow}
	for _, p := range t.stage.Proxies {
		t.crew.Proxies = append(t.crew.Proxies, p.Addr)
	}
	return nil
}

// flags returns the proxies' flags that differ from the defaults.
func (t *trial) flags() (flags []string) {
	if t.opTimeout != 0 {
		flags = append(flags, "--op-timeout", t.opTimeout.String())
	}
	if t.consensus {
		flags = append(flags, harness.ConsensusFlags()...)
	}
	if t.anyLoss {
		flags = append(flags, "--default-ttl", caller.DefaultTTL.String())
	}
	return flags
}

// runs reports whether a workload gets its time on healthy masters.
func (t *trial) runs(workload string) bool {
	return !t.slowOnly && (t.workload == workload || t.workload == "" && !t.anyLoss && !t.bug)
}

// disturb lets callers work while faults happen, until the time is over or
// something was violated.
func (t *trial) disturb() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	working, stop := context.WithCancel(context.Background())
	var callers sync.WaitGroup
	callers.Go(func() { t.crew.Run(working) })
	go t.untilOver(ctx, cancel)
	if t.runs(caller.Mixed) || t.workload == caller.Large {
		t.spreadOverZones(ctx, t.length/5)
	}
	t.crew.Faults.Store(true)
	err := t.director.Run(ctx)
	// They go on for a while, when everything is repaired.
	time.Sleep(time.Second)
	stop()
	callers.Wait()
	return err
}

// spreadOverZones runs without faults for a while, with each proxy closest to another
// master. Locks change hands most often then, and commands cross on their way.
func (t *trial) spreadOverZones(ctx context.Context, length time.Duration) {
	setDelays := func(step time.Duration) {
		for _, p := range t.stage.Proxies {
			for i, network := range p.Networks {
				network.Delay(time.Duration((i+p.Number)%3) * step)
			}
		}
	}
	t.event("proxies in different zones for %v", length)
	setDelays(2 * time.Millisecond)
	select {
	case <-time.After(length):
	case <-ctx.Done():
	}
	setDelays(0)
}

// untilOver ends the faults when the time is over, or something was violated.
func (t *trial) untilOver(ctx context.Context, cancel func()) {
	for began := t.ledger.Now(); ctx.Err() == nil; {
		now := t.ledger.Now() - began
		over := now > t.length && (!t.complete || len(t.director.Missing()) == 0) || now > t.length+mostPatience
		if over || len(t.ledger.Violations()) > 0 {
			cancel()
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (t *trial) event(format string, args ...any) {
	line := fmt.Sprintf("%9.4f %s", t.ledger.Now().Seconds(), fmt.Sprintf(format, args...))
	if t.verbose {
		fmt.Println(line)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, line)
}
