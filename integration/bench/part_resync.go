package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// resyncCost is what one resync took.
type resyncCost struct {
	took, cpu time.Duration // until the master votes
	settled   time.Duration // until the next master may be stopped; 0 if the proxy does not say
	memory    int64         // growth of the proxy's resident memory until then, in bytes
}

// resyncCase is one row of a table.
type resyncCase struct {
	*variant
	locks int
	kept  bool // the master restarts from a snapshot of all locks
}

// runResync compares how the last release and the current build readmit a restarted master.
func (b *bench) runResync() (s section, err error) {
	locks := 1_000_000
	if b.smoke {
		locks = 2000
	}
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	if b.quick {
		snapshot := *variants[1]
		variants[1].name, snapshot.name = "empty", "from a snapshot"
		t, err := b.resyncTable(fmt.Sprintf("One of %d masters restarts with %d locks held; one run", baselineMasters, locks),
			[]resyncCase{{variants[1], locks, false}, {&snapshot, locks, true}})
		return section{tables: []table{t.without("speed ÷ first row")}}, err
	}
	fewer := *variants[1] // shows whether memory grows with the keys
	fewer.name += fmt.Sprintf(", only %d locks", locks/4)
	for _, part := range []struct {
		how   string
		cases []resyncCase
	}{
		{"empty and receives", []resyncCase{{variants[0], locks, false}, {variants[1], locks, false}, {variants[2], locks, false}}},
		{"from a snapshot and has kept", []resyncCase{{variants[0], locks, true}, {variants[1], locks, true}, {&fewer, locks / 4, true}}},
	} {
		if !strings.Contains(part.how, b.only) {
			continue
		}
		t, err := b.resyncTable(fmt.Sprintf("One of %d masters restarts %s %d locks", baselineMasters, part.how, locks), part.cases)
		if err != nil {
			return s, err
		}
		s.tables = append(s.tables, b.print(t))
	}
	return s, nil
}

// resyncTable lets the cases take turns, because a shared machine's speed changes within minutes.
func (b *bench) resyncTable(title string, cases []resyncCase) (table, error) {
	t := table{title: title, head: []string{"", "speed ÷ first row", "seconds until it votes", "proxy CPU, s", "seconds until OK to stop", "most extra proxy memory, MB"}}
	costs := make([][]resyncCost, len(cases))
	for range min(b.rounds, 3) {
		for i, c := range cases {
			say("resync: %s", c.name)
			cost, err := b.resyncOf(c)
			if err != nil {
				return t, fmt.Errorf("%s: %w", c.name, err)
			}
			costs[i] = append(costs[i], cost)
		}
	}
	for i, c := range cases {
		t.rows = append(t.rows, resyncRow(c.name, costs[i], costs[0]))
	}
	return t, nil
}

// resyncRow summarizes the rounds of a variant beside those of the baseline.
func resyncRow(name string, rounds, baseline []resyncCost) []string {
	var speeds, cpu, settled []float64
	var memory int64
	for i, c := range rounds {
		speeds = append(speeds, baseline[i].took.Seconds()/c.took.Seconds())
		cpu, memory = append(cpu, c.cpu.Seconds()), max(memory, c.memory)
		settled = append(settled, c.settled.Seconds())
	}
	speed, okToStop := spreadOf(speeds), "–"
	if median := spreadOf(settled).median; median > 0 {
		okToStop = fmt.Sprintf("%.1f", median)
	}
	return []string{
		name, fmt.Sprintf("%.2f× (%.2f–%.2f)", quotient(secondsToVote(baseline), secondsToVote(rounds)), speed.least, speed.most),
		secondsToVote(rounds), fmt.Sprintf("%.1f", spreadOf(cpu).median), okToStop, fmt.Sprint(memory >> 20),
	}
}

// secondsToVote formats the median time until the master votes.
func secondsToVote(rounds []resyncCost) string {
	var seconds []float64
	for _, c := range rounds {
		seconds = append(seconds, c.took.Seconds())
	}
	return figure(spreadOf(seconds).median)
}

func (b *bench) resyncOf(c resyncCase) (resyncCost, error) {
	if err := b.start(c.variant); err != nil {
		return resyncCost{}, err
	}
	f := c.field
	defer f.close()
	if err := f.fill(c.locks); err != nil {
		return resyncCost{}, err
	}
	if err := f.stopFirstMaster(c.kept); err != nil {
		return resyncCost{}, err
	}
	return f.resync(c.locks)
}

// resyncWithin bounds each wait of a measurement.
const resyncWithin = 15 * time.Minute

// stopFirstMaster stops a master, and waits until the proxy has noticed.
func (f *field) stopFirstMaster(save bool) error {
	if _, err := f.awaitOKToStop(); err != nil {
		return err
	}
	if save {
		if reply, err := harness.Do(f.masters[0].Addr(), "CONFIG", "SET", "save", "86400 1"); err != nil || reply != "+OK" {
			return errors.Join(fmt.Errorf("cannot enable the snapshot at shutdown: %s", reply), err)
		}
	}
	if err := f.masters[0].Stop(); err != nil {
		return err
	}
	return harness.Eventually(resyncWithin, func() error { return f.checkVotes(len(f.masters) - 1) })
}

// resync starts the stopped master, and waits until it has the locks and votes. The time does
// not include loading a snapshot.
func (f *field) resync(locks int) (cost resyncCost, err error) {
	// Writing 5 resets the peak resident memory.
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", f.proxy.PID()), []byte("5"), 0); err != nil {
		return cost, err
	}
	resident, _, err := f.proxy.Memory()
	if err != nil {
		return cost, err
	}
	cpuBefore, err := f.proxy.CPU()
	if err != nil {
		return cost, err
	}
	if err := f.masters[0].Start(); err != nil {
		return cost, err
	}
	start := time.Now()
	if err := harness.Eventually(resyncWithin, func() error { return f.checkRefilled(locks) }); err != nil {
		return cost, err
	}
	cost.took = time.Since(start)
	cpu, err := f.proxy.CPU()
	if err != nil {
		return cost, err
	}
	signals, err := f.awaitOKToStop()
	if err != nil {
		return cost, err
	}
	if signals {
		cost.settled = time.Since(start)
	}
	_, peak, err := f.proxy.Memory()
	cost.cpu, cost.memory = cpu-cpuBefore, peak-resident
	return cost, err
}

// awaitOKToStop reports false at once for a release without that signal.
func (f *field) awaitOKToStop() (signals bool, err error) {
	err = harness.Eventually(resyncWithin, func() error {
		info, err := harness.Do(f.proxy.Addr, "INFO", "redlock")
		if signals = strings.Contains(info, "ok_to_stop:"); strings.Contains(info, "ok_to_stop:0") {
			return fmt.Errorf("no master may be stopped: %s", info)
		}
		return err
	})
	return signals, err
}

func (f *field) checkRefilled(locks int) error {
	size, err := harness.Do(f.masters[0].Addr(), "DBSIZE")
	if err != nil {
		return err
	}
	var keys int
	if _, err := fmt.Sscanf(size, ":%d", &keys); err != nil || keys < locks {
		return fmt.Errorf("DBSIZE of the restarted master is %s", size)
	}
	return f.checkVotes(len(f.masters))
}

func (f *field) checkVotes(want int) error {
	votes, err := f.proxy.Metric("redlock_proxy_master_votes")
	if err == nil && int(votes) != want {
		return fmt.Errorf("%v masters vote, want %d", votes, want)
	}
	return err
}
