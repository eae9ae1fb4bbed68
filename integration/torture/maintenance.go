//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/stage"
)

// persistence is what a master has after a restart.
type persistence string

const (
	empty    persistence = "empty"
	snapshot persistence = "snapshot" // taken up to one pass over the masters earlier
	durable  persistence = "durable"
)

const (
	warmUp   = time.Second
	downtime = 500 * time.Millisecond // of a master, plus the restart of a proxy
)

// maintenance is a trial without faults, in which masters and proxies restart in turn.
type maintenance struct {
	*trial
	kinds    []persistence // repeated over the masters
	load     *caller.Maintenance
	waiters  *caller.Paced
	restarts map[string]int
	absences []ledger.Outage
}

// maintainEachKind runs one trial for each kind of master, also after a violation.
func (o options) maintainEachKind() error {
	return errors.Join(o.maintain(empty), o.maintain(snapshot), o.maintain(durable))
}

func (o options) maintain(kinds ...persistence) error {
	if o.proxies < 2 || o.anyLoss {
		return errors.New("-maintenance needs at least two proxies, and excludes -any-loss")
	}
	m := &maintenance{trial: &trial{options: o, ledger: ledger.NewStrict()}, kinds: kinds, restarts: map[string]int{}}
	if err := m.start(stage.Config{Monitor: true, KeepWrites: true, Durable: func(place int) bool { return m.kind(place) == durable }}); err != nil {
		return err
	}
	defer func() { _ = m.stage.Close() }()
	r, err := m.run()
	if err != nil {
		return err
	}
	return r.judge()
}

func (m *maintenance) kind(place int) persistence { return m.kinds[place%len(m.kinds)] }

func (m *maintenance) run() (*result, error) {
	if err := m.awaitOKToStop(m.stage.Proxies[0]); err != nil {
		return nil, err
	}
	m.load, m.waiters = caller.NewMaintenance(m.crew), caller.NewWaiters(m.crew, 1)
	ctx, stop := context.WithCancel(context.Background())
	var callers sync.WaitGroup
	callers.Go(func() { m.load.Run(ctx) })
	var err error
	_, waitersErr := m.waiters.During(func() {
		err = m.roll()
		stop()
	})
	callers.Wait()
	if waitersErr != nil {
		m.ledger.Violate("waiters", waitersErr.Error())
	}
	if err != nil {
		m.ledger.Violate("maintenance", "the rolling restart cannot go on: "+err.Error())
	}
	failed, sent := m.load.Errors()
	m.load.Audit()
	for _, p := range m.stage.Proxies {
		m.check("proxies", 0, func() error { return bounded(p.Process()) })
	}
	found := m.attribute(m.ledger.Findings(), ledger.Timeline{Outages: m.absences})
	m.reject(os.Stdout, found.unexplained)
	r := m.result(m.restarts)
	r.expected = found.summary()
	r.errorRate = fmt.Sprintf("%d of %d commands under load, %.4f%%", failed, sent, 100*float64(failed)/float64(sent))
	if r.failed() {
		return r, m.writeReport(r)
	}
	return r, nil
}

// roll restarts the masters in turn until the time is over. It always returns to the first one,
// because a leftover on the last does its harm at the next restart.
func (m *maintenance) roll() error {
	time.Sleep(warmUp)
	for _, master := range m.stage.Masters {
		if err := m.saveSnapshot(master); err != nil {
			return err
		}
	}
	end := m.ledger.Now() + m.length
	for step := 0; step <= m.masters || m.ledger.Now() < end; step++ {
		master, proxy := m.stage.Masters[step%m.masters], m.stage.Proxies[step/2%m.proxies]
		from := m.ledger.Now()
		err := m.restart(master, proxy, step%2 == 1)
		m.absences = append(m.absences, ledger.Outage{Master: master.Place, From: from, To: m.ledger.Now()})
		if err != nil || len(m.ledger.Violations()) > 0 {
			return err
		}
	}
	return nil
}

// restart restarts a master, and waits until the proxy allows the next stop. If both is set,
// the proxy restarts while the master is away, as when their machine is drained.
func (m *maintenance) restart(master *stage.Master, proxy *stage.Proxy, both bool) error {
	server, kind := master.Server(), m.kind(master.Place)
	m.event("%s master %d stops", kind, master.Place+1)
	m.waiters.Release()
	if err := server.Stop(); err != nil { // saves no snapshot
		return err
	}
	time.Sleep(downtime)
	if both {
		m.event("proxy %d restarts", proxy.Number+1)
		if err := m.load.Without(proxy.Number, func() error { return m.restartProxy(proxy) }); err != nil {
			return err
		}
		m.restarts["proxy restarted"]++
	}
	if err := server.Start(); err != nil {
		return err
	}
	m.event("master %d has started", master.Place+1)
	m.restarts[string(kind)+" master restarted"]++
	if err := m.awaitOKToStop(proxy); err != nil {
		return err
	}
	return m.saveSnapshot(master)
}

// restartProxy stops a proxy just after it has answered releases, while waiters are blocked on it.
func (m *maintenance) restartProxy(proxy *stage.Proxy) error {
	m.waiters.Release()
	m.waiters.Drain(proxy.Number)
	defer m.waiters.Restore(proxy.Number)
	return proxy.RestartCleanly()
}

func (m *maintenance) saveSnapshot(master *stage.Master) error {
	if m.kind(master.Place) != snapshot {
		return nil
	}
	reply, err := harness.Do(master.Server().Addr(), "SAVE")
	if err == nil && reply != "+OK" {
		err = fmt.Errorf("SAVE on master %d: %s", master.Place+1, reply)
	}
	return err
}

// awaitOKToStop waits as the manual says.
func (m *maintenance) awaitOKToStop(proxy *stage.Proxy) error {
	if m.hasty {
		return harness.Eventually(votesWithin, m.allVote)
	}
	return m.stage.AwaitOKToStop(proxy)
}
