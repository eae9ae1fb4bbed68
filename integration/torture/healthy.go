//go:build linux

package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/internal/excuse"
)

const (
	contentionLength = 1200 * time.Millisecond
	probeInterval    = 10 * time.Millisecond
)

// useHealthyMasters runs the workloads that come before any fault of a master or network.
func (t *trial) useHealthyMasters() error {
	if err := harness.Eventually(votesWithin, t.allVote); err != nil {
		return err
	}
	if t.runs(caller.Contention) {
		if err := t.contend(); err != nil {
			return err
		}
	}
	if !t.runs(caller.Transactions) {
		return nil
	}
	if err := t.killAfterCommit(); err != nil || len(t.ledger.Violations()) > 0 {
		return err
	}
	return t.interrupt()
}

func (t *trial) interrupt() error {
	t.event("proxy 1 is killed during transactions")
	proxy := t.stage.Proxies[0]
	// On a fast network, transactions that wait for the CPU move in step, and the kill can miss their commits.
	delay := t.timeout() / 25
	setDelay(proxy.Networks, delay)
	kill := func() error { return proxy.Restart(func() { setDelay(proxy.Networks, 0) }) }
	if err := t.crew.Interrupt(delay, kill); err != nil {
		return err
	}
	return proxy.Process().WaitReady(votesWithin)
}

// contend checks that contention causes no errors. An error is excused, and counted, only if
// an independent probe found a server stalled during that command.
func (t *trial) contend() error {
	t.event("fifty clients contend")
	var addrs []string
	for _, m := range t.stage.Masters {
		addrs = append(addrs, m.Server().Addr())
	}
	for _, p := range t.stage.Proxies {
		addrs = append(addrs, p.Addr)
	}
	ctx, stop := context.WithCancel(context.Background())
	stalls, errs := make([][]stall, len(addrs)), make([]error, len(addrs))
	var probes sync.WaitGroup
	for i, addr := range addrs {
		probes.Go(func() { stalls[i], errs[i] = t.probe(ctx, addr) })
	}
	failures := t.crew.Contend(contentionLength)
	stop()
	probes.Wait()
	all := slices.Concat(stalls...)
	for _, f := range failures {
		// A transaction waits for its rivals for longer than a round, so no stall explains giving up sooner.
		impatient := strings.Contains(f.What, "under concurrent transactions") && f.Arrived-f.Sent < t.timeout()
		if !impatient && slices.ContainsFunc(all, func(s stall) bool { return s.from <= f.Arrived && f.Sent <= s.to }) {
			t.ledger.Excuses.Excuse(caller.ContendedCommands, excuse.StalledServer)
		} else {
			t.ledger.Violate(f.Key, "on healthy masters, "+f.What)
		}
	}
	return errors.Join(errs...)
}

type stall struct{ from, to time.Duration }

// probe pings a server until the context ends. It returns the times when a reply was late by
// half the padding of a TTL, which two rounds have to share.
func (t *trial) probe(ctx context.Context, addr string) (stalls []stall, err error) {
	last := t.ledger.Now()
	c, err := harness.Dial(addr)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	for ctx.Err() == nil && err == nil {
		time.Sleep(probeInterval)
		_, err = c.Do("PING")
		now := t.ledger.Now()
		if now-last > probeInterval+t.crew.Slack/2 {
			stalls = append(stalls, stall{last, now})
		}
		last = now
	}
	return stalls, err
}
