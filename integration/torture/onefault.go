//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/fault"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/stage"
)

const (
	beforeFault   = 2500 * time.Millisecond
	afterRecovery = time.Second

	// waitersAlone multiplies the waiters of a cell that has no other load.
	waitersAlone = 3

	// allCells is the default of -cells.
	allCells = "all"
)

// zoneRoundTrips is indexed by proxy and master. Only membership changes use the fourth master.
var zoneRoundTrips = [][]time.Duration{
	{0, 2 * time.Millisecond, time.Millisecond, 1500 * time.Microsecond},
	{2 * time.Millisecond, 0, 1500 * time.Microsecond, time.Millisecond},
	{time.Millisecond, 1500 * time.Microsecond, 0, 2 * time.Millisecond},
}

// oneFault runs the selected cells, also after one has failed.
func (o options) oneFault() error {
	cells, err := o.selectCells()
	if err != nil {
		return err
	}
	printCellHeader(os.Stdout)
	var failed []string
	for _, cell := range cells {
		if err := o.runCell(cell); errors.Is(err, errFound) {
			failed = append(failed, cell.Name)
		} else if err != nil {
			return fmt.Errorf("cell %s: %w", cell.Name, err)
		}
		o.seed++
	}
	fmt.Printf("%d of %d cells failed %v\n", len(failed), len(cells), failed)
	if len(failed) > 0 {
		return errFound
	}
	return nil
}

func (o options) selectCells() ([]fault.Cell, error) {
	if o.repeat < 1 || o.victim < 1 || o.victim > 3 {
		return nil, errors.New("-repeat must be positive, and -victim must be 1, 2 or 3")
	}
	if o.cells == allCells {
		usable := slices.DeleteFunc(fault.Cells(), func(c fault.Cell) bool { return c.Consensus && !o.strict })
		return slices.Repeat(usable, o.repeat), nil
	}
	var cells []fault.Cell
	for name := range strings.SplitSeq(o.cells, ",") {
		i := slices.Index(cellNames(), name)
		if i < 0 {
			return nil, fmt.Errorf("unknown cell %q; the cells are %s", name, strings.Join(cellNames(), ", "))
		}
		cells = append(cells, fault.Cells()[i])
	}
	return slices.Repeat(cells, o.repeat), nil
}

func cellNames() (names []string) {
	for _, cell := range fault.Cells() {
		names = append(names, cell.Name)
	}
	return names
}

// runCell runs a cell on new servers and prints its result.
func (o options) runCell(cell fault.Cell) error {
	t, err := o.startCell(cell)
	if err != nil {
		return err
	}
	defer func() { _ = t.stage.Close() }()
	if err := t.stage.AwaitVotes(cell.Masters - cell.Joining); err != nil {
		return err
	}
	site := &fault.Site{Stage: t.stage, Ledger: t.ledger, Victim: t.victim - 1, Events: t.event}
	if cell.Relayed {
		if site.Entrance, err = harness.StartRelay(t.crew.Proxies[0]); err != nil {
			return err
		}
		defer site.Entrance.Close()
		t.crew.Proxies[0] = site.Entrance.Addr()
	}
	r := t.inject(cell, site)
	r.print(os.Stdout)
	if !r.passed() {
		return t.reportCell(r)
	}
	return nil
}

func (o options) startCell(cell fault.Cell) (t *trial, err error) {
	o.masters = cell.Masters
	if cell.Direct {
		o.proxies = 0
	}
	t = &trial{options: o, ledger: ledger.NewStrict()}
	err = t.start(stage.Config{RoundTrips: zoneRoundTrips, Joining: cell.Joining, Flags: cell.Flags, Restricted: o.restricted && !cell.Direct,
		Monitor: true, KeepWrites: true, Durable: func(int) bool { return cell.Durable }})
	if err == nil && cell.Direct {
		t.crew.Direct = true
		t.crew.Proxies = []string{t.stage.Masters[0].Server().Addr(), t.stage.Masters[cell.Masters-1].Server().Addr()}
	}
	return t, err
}

// cellLoad is the clients of a cell.
type cellLoad interface {
	fault.Clients
	// During runs the clients while a function runs. It returns an error if they checked too little.
	During(run func()) (caller.Totals, error)
}

func (t *trial) newLoad(cell fault.Cell) cellLoad {
	switch {
	case cell.Failover:
		return caller.NewFailover(t.crew)
	case cell.Waiters:
		return caller.NewWaiters(t.crew, waitersAlone)
	}
	return caller.NewPaced(t.crew)
}

// inject runs the cell's fault under load.
func (t *trial) inject(cell fault.Cell, site *fault.Site) cellResult {
	load := t.newLoad(cell)
	site.Clients = load
	var faultErr error
	totals, loadErr := load.During(func() {
		time.Sleep(beforeFault)
		faultErr = site.Run(cell)
		time.Sleep(afterRecovery)
	})
	findings := t.ledger.Findings()
	for _, v := range t.ledger.Violations() { // this load leaves only the comparison of leases to the ledger
		findings = append(findings, ledger.Finding{Kind: ledger.Second, Key: v.Key, What: v.What})
	}
	return cellResult{cell, t.strict, totals, t.attribute(findings, site.Timeline), errors.Join(faultErr, loadErr)}
}

// reportCell shows why a cell failed. It returns errFound, unless it cannot write the report.
func (t *trial) reportCell(c cellResult) error {
	t.reject(os.Stdout, c.unexplained)
	if c.err != nil {
		t.ledger.Violate(c.cell.Name, c.err.Error())
	}
	r := t.result(map[string]int{c.cell.Name: 1})
	if err := t.writeReport(r); err != nil {
		return err
	}
	fmt.Printf("report: %s\nrepeat: torture -one-fault -cells %s -victim %d -proxies %d -restricted=%t -consensus=%t -strict=%t -seed %d\n",
		r.report, c.cell.Name, t.victim, len(t.crew.Proxies), t.restricted, t.consensus, t.strict, t.seed)
	return errFound
}
