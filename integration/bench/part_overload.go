package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// overloadClients can have mostInFlight commands under way, as rueidis allows each 1,024.
	overloadClients = 10
	capacityCallers = 512
	// capacityRoundsFactor multiplies -rounds for the capacities, by which the builds are compared.
	capacityRoundsFactor = 3
)

// overloadFactors are the offered loads, as multiples of a contestant's own capacity.
var overloadFactors = []float64{0.5, 1, 2, 4}

// curve is how one contestant copes with each of overloadFactors.
type curve struct {
	capacity result // of a closed loop
	points   []result
}

// chart has the curves of one workload. The first is that of the current build, and the
// second, if there is one, that of the baseline.
type chart struct {
	workload string
	curves   []curve
}

// overloadEntry is a contestant that can be measured in a closed and in an open loop.
type overloadEntry struct {
	closed entry
	offer  func(rate float64, length time.Duration) (sample, error)
}

// runOverload offers cycles at fixed rates, below and above what each contestant can complete.
func (b *bench) runOverload() (s section, err error) {
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	var charts []chart
	for _, w := range []workload{{name: stringWorkload, open: openRueidis, redsync: viaMaster[:1]}, {name: "Redisson's lock", open: openAwaitedHash}} {
		curves, err := b.overload(w, variants[0], variants[1])
		if err != nil {
			return s, fmt.Errorf("%s: %w", w.name, err)
		}
		c := chart{w.name, curves}
		charts = append(charts, c)
		s.tables = append(s.tables, b.print(c.table()))
		s.targets = append(s.targets, c.target())
		for _, each := range curves {
			each.logFailure(w.name)
		}
	}
	s.plot = overloadPlot(charts)
	return s, nil
}

// overload measures a workload. Each contestant has servers of its own, so that none inherits
// another's backlog.
func (b *bench) overload(w workload, baseline, current *variant) ([]curve, error) {
	contestants := []contestant{{name: current.name, open: w.open}}
	if !b.targets {
		contestants = slices.Concat(contestants, []contestant{{name: baseline.name, open: w.open}}, w.direct())
	}
	var entries []overloadEntry
	for _, who := range contestants {
		v := *current
		if who.name == baseline.name {
			v = *baseline
		}
		if err := b.start(&v); err != nil {
			return nil, fmt.Errorf("%s: %w", who.name, err)
		}
		defer v.field.close()
		e, closeClient, err := v.field.overloadEntry(who)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", who.name, err)
		}
		defer closeClient()
		entries = append(entries, e)
	}
	return b.measureCurves(entries)
}

// overloadEntry opens the clients of a contestant's open loop. The caller must close them.
func (f *field) overloadEntry(who contestant) (e overloadEntry, closeClient func(), err error) {
	f.countRounds = true
	open := who.open
	who.open = func(addrs []string, callers int) (locker, error) {
		return newProxies(make([]string, overloadClients), func(string) (locker, error) { return open(addrs, callers) })
	}
	l, err := who.open(f.addrs(who.where), capacityCallers)
	if err != nil {
		return e, nil, err
	}
	e.closed = f.entries(distinctKeys, capacityCallers, []contestant{who})[0]
	e.offer = func(rate float64, length time.Duration) (sample, error) {
		f.serial++
		return measure(func() (usage, error) { return f.usage(who.where) }, func() (outcome, error) {
			return offer(l, fmt.Sprint(f.serial, ":"), rate, length), nil
		})
	}
	return e, l.Close, nil
}

// measureCurves measures the capacities, and then each of overloadFactors. Every round includes
// all contestants, so that a change in the machine's speed affects them alike.
func (b *bench) measureCurves(entries []overloadEntry) ([]curve, error) {
	all := *b
	all.only, all.once = "", true
	longer := all
	if !b.smoke {
		longer.rounds *= capacityRoundsFactor
	}
	var closed, open []entry
	for _, e := range entries {
		closed = append(closed, e.closed)
	}
	capacities, err := longer.contest("capacity", baselineMasters, capacityCallers, closed)
	if err != nil {
		return nil, err
	}
	for _, factor := range overloadFactors {
		for i, e := range entries {
			rate := factor * capacities[i].median(cyclesOf)
			open = append(open, entry{fmt.Sprintf("%s, %g×", e.closed.name, factor), func(length time.Duration) (sample, error) {
				return e.offer(rate, length)
			}})
		}
	}
	points, err := all.contest("overload", baselineMasters, mostInFlight, open)
	if err != nil {
		return nil, err
	}
	curves := make([]curve, len(entries))
	for i := range curves {
		curves[i].capacity = capacities[i]
		for factor := range overloadFactors {
			curves[i].points = append(curves[i].points, points[factor*len(entries)+i])
		}
	}
	return curves, nil
}

// roundsIn adds up the rounds for string locks and for the register in a reply to INFO, as
// harness.Do quotes it. A field that the build does not report counts as 0.
func roundsIn(info string) (sum float64) {
	for line := range strings.SplitSeq(info, `\r\n`) {
		if name, value, _ := strings.Cut(line, ":"); name == "rounds" || name == "register_rounds" {
			n, _ := strconv.ParseFloat(value, 64)
			sum += n
		}
	}
	return sum
}

// failed counts the failed cycles of all measurements.
func (c curve) failed() (n int, first string) {
	all := result{Samples: slices.Clone(c.capacity.Samples)}
	for _, p := range c.points {
		all.Samples = append(all.Samples, p.Samples...)
	}
	return all.failed()
}

// logFailure prints the first error, if there is one. The table only counts them.
func (c curve) logFailure(workload string) {
	if n, first := c.failed(); n > 0 {
		fmt.Fprintf(os.Stderr, "%s, %s: the first error was %.100q\n", workload, c.capacity.Contestant, first)
	}
}

// retained is the throughput at the highest load as a share of the best, in either kind of loop.
func (c curve) retained() float64 {
	peak := c.capacity.median(cyclesOf)
	for _, p := range c.points {
		peak = max(peak, p.median(cyclesOf))
	}
	return quotient(perSecond(&c.points[len(c.points)-1]), figure(peak))
}

func (c chart) target() target {
	failed, _ := c.curves[0].failed()
	what := fmt.Sprintf("%s: cycles at %g times the capacity ÷ peak", c.workload, slices.Max(overloadFactors))
	return target{what: what, got: c.curves[0].retained(), want: 0.9, errors: failed}
}

func (c chart) table() table {
	t := table{title: fmt.Sprintf("%s, %d masters: completed cycles per second (p99 in ms)", c.workload, baselineMasters), head: []string{"", "capacity"}}
	for _, factor := range overloadFactors {
		t.head = append(t.head, fmt.Sprintf("offered %g×", factor))
	}
	compared := len(c.curves) > 1
	if compared {
		baseline := c.curves[1].capacity
		t.head = append(t.head, fmt.Sprintf("capacity ÷ %s (range of %d)", baseline.Contestant, len(baseline.Samples)))
	}
	t.head = append(t.head, "rounds per cycle, by column", "errors, by column")
	for i, each := range c.curves {
		row, results := []string{each.capacity.Contestant}, []*result{&each.capacity}
		for i := range each.points {
			results = append(results, &each.points[i])
		}
		for _, r := range results {
			row = append(row, perSecond(r)+" ("+slowest(r)+")")
		}
		switch {
		case compared && i == 1:
			row = append(row, "–")
		case compared:
			row = append(row, timesWithRange(&each.capacity, &c.curves[1].capacity, cyclesOf))
		}
		t.rows = append(t.rows, append(row, roundCounts(results), errorCounts(results...)))
	}
	return t
}

// roundCounts lists the rounds per cycle of some results, or is a dash if they were not counted.
func roundCounts(results []*result) string {
	if results[0].median(roundsPerCycle) == 0 {
		return "–"
	}
	counts := make([]string, len(results))
	for i, r := range results {
		counts[i] = fmt.Sprintf("%.2f", r.median(roundsPerCycle))
	}
	return strings.Join(counts, ", ")
}
