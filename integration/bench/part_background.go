package main

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	idleProxies   = 3
	idleDatabases = 16
	idleLocks     = 10_000
	// idleWindow is a multiple of the proxy's periods of four and five seconds.
	idleWindow = 20 * time.Second
)

// idleCost is the load on one master per second. Commands include those that scripts run.
type idleCost struct{ commands, aofBytes float64 }

// runBackground counts what proxies without clients send to a master. That takes little CPU
// time, so both builds are measured at once.
func (b *bench) runBackground() (s section, err error) {
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	window := idleWindow
	if b.smoke {
		window = time.Second
	}
	var (
		costs [2]idleCost
		errs  [2]error
		both  sync.WaitGroup
	)
	for i := range costs {
		both.Go(func() {
			if costs[i], errs[i] = b.idleCostOf(variants[i], window); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", variants[i].name, errs[i])
			}
		})
	}
	both.Wait()
	t := table{
		title: fmt.Sprintf("Load on one master over %v: %d proxies, %d held locks, %d databases used once", window, idleProxies, idleLocks, idleDatabases),
		head:  []string{"", "commands/s", "AOF bytes/s"},
	}
	for i, c := range costs {
		t.rows = append(t.rows, []string{variants[i].name, figure(c.commands), figure(c.aofBytes)})
	}
	s.tables = []table{t}
	if b.targets {
		s.targets = []target{
			{what: "Idle commands ÷ " + variants[0].name, got: quotient(t.rows[1][1], t.rows[0][1]), want: 0.25, atMost: true},
			{what: "Idle AOF bytes ÷ " + variants[0].name, got: quotient(t.rows[1][2], t.rows[0][2]), want: 0.25, atMost: true},
		}
	}
	return s, errors.Join(errs[:]...)
}

func (b *bench) idleCostOf(v *variant, window time.Duration) (c idleCost, err error) {
	if err := b.start(v, "--appendonly", "yes"); err != nil {
		return c, err
	}
	f := v.field
	defer f.close()
	for i := range idleProxies {
		p := f.proxy
		if i > 0 {
			if p, err = harness.StartProxy(v.binary, f.at, b.flags...); err != nil {
				return c, err
			}
			defer p.Kill()
		}
		if err := useDatabases(p); err != nil {
			return c, err
		}
	}
	if _, err := f.awaitOKToStop(); err != nil { // the first comparison is not idle work
		return c, err
	}
	if err := f.fill(idleLocks); err != nil {
		return c, err
	}
	time.Sleep(window / 10) // the master may lag behind the quorum
	return loadOver(f.masters[0], window)
}

// useDatabases takes a short lock in each database.
func useDatabases(p *harness.Proxy) error {
	if err := p.WaitReady(10 * time.Second); err != nil {
		return err
	}
	c, err := harness.Dial(p.Addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	for db := range idleDatabases {
		for _, command := range [][]string{{"SELECT", strconv.Itoa(db)}, {"SET", p.Addr, "token", "NX", "PX", "1000"}} {
			if reply, err := c.Do(command...); err != nil || reply != "+OK" {
				return errors.Join(fmt.Errorf("%s in database %d: %s", command[0], db, reply), err)
			}
		}
	}
	return nil
}

func loadOver(r *harness.Redis, window time.Duration) (c idleCost, err error) {
	read := func(name string) float64 {
		n, failure := infoField(r, name)
		err = errors.Join(err, failure)
		return float64(n) / window.Seconds()
	}
	commands, bytes := read("total_commands_processed"), read("aof_current_size")
	time.Sleep(window)
	c = idleCost{read("total_commands_processed") - commands, read("aof_current_size") - bytes}
	return c, err
}
