package main

import (
	"fmt"
	"slices"
	"time"
)

const (
	// overloadClients can have mostInFlight commands under way, as rueidis allows each 1,024.
	overloadClients = 10
	capacityCallers = 512
)

// overloadFactors are the offered loads, as multiples of a contestant's own capacity.
var overloadFactors = []float64{0.5, 1, 2, 4}

// curve is how one contestant copes with each of overloadFactors.
type curve struct {
	capacity result // of a closed loop
	points   []result
}

// chart has the curves of one workload. The first is that of the current build.
type chart struct {
	workload string
	curves   []curve
}

// runOverload offers cycles at fixed rates, below and above what each contestant can complete.
func (b *bench) runOverload() (s section, err error) {
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	var charts []chart
	for _, w := range []workload{{name: stringWorkload, open: openRueidis, redsync: viaMaster[:1]}, {name: "Redisson's lock", open: openAwaitedHash}} {
		contestants, c := []contestant{{name: currentBuild, open: w.open}}, chart{workload: w.name}
		if !b.targets {
			contestants = slices.Concat(contestants, []contestant{{name: variants[0].name, open: w.open}}, w.direct())
		}
		for _, who := range contestants {
			v := variants[1]
			if who.name == variants[0].name {
				v = variants[0]
			}
			measured, err := b.overload(v, who)
			if err != nil {
				return s, fmt.Errorf("%s, %s: %w", w.name, who.name, err)
			}
			c.curves = append(c.curves, measured)
			s.notes = append(s.notes, measured.failure(w.name)...)
		}
		charts, s.tables, s.targets = append(charts, c), append(s.tables, c.table()), append(s.targets, c.target())
	}
	s.plot = overloadPlot(charts)
	return s, nil
}

// overload measures a contestant on servers of its own, so that none inherits another's backlog.
func (b *bench) overload(v *variant, who contestant) (c curve, err error) {
	if err := b.start(v); err != nil {
		return c, err
	}
	f, open, each := v.field, who.open, *b
	defer f.close()
	each.only, each.once = "", true
	who.open = func(addrs []string, callers int) (locker, error) {
		return newProxies(make([]string, overloadClients), func(string) (locker, error) { return open(addrs, callers) })
	}
	closed, err := each.contest("capacity", baselineMasters, capacityCallers, f.entries(distinctKeys, capacityCallers, []contestant{who}))
	if err != nil {
		return c, err
	}
	c.capacity = closed[0]
	l, err := who.open(f.addrs(who.where), capacityCallers)
	if err != nil {
		return c, err
	}
	defer l.Close()
	var entries []entry
	for _, factor := range overloadFactors {
		entries = append(entries, entry{fmt.Sprintf("%s, %g×", who.name, factor), func(length time.Duration) (sample, error) {
			f.serial++
			return measure(func() (usage, error) { return f.usage(who.where) }, func() (outcome, error) {
				return offer(l, fmt.Sprint(f.serial, ":"), factor*c.capacity.median(cyclesOf), length), nil
			})
		}})
	}
	c.points, err = each.contest("overload", baselineMasters, mostInFlight, entries)
	return c, err
}

// failed counts the failed cycles of all measurements.
func (c curve) failed() (n int, first string) {
	all := result{Samples: slices.Clone(c.capacity.Samples)}
	for _, p := range c.points {
		all.Samples = append(all.Samples, p.Samples...)
	}
	return all.failed()
}

// failure returns a note on the first error, if there is one.
func (c curve) failure(workload string) []string {
	if n, first := c.failed(); n > 0 {
		return []string{fmt.Sprintf("%s, %s: the first error was %.100q.", workload, c.capacity.Contestant, first)}
	}
	return nil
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
	t.head = append(t.head, "errors, by column")
	for _, each := range c.curves {
		row, results := []string{each.capacity.Contestant}, []*result{&each.capacity}
		for i := range each.points {
			results = append(results, &each.points[i])
		}
		for _, r := range results {
			row = append(row, perSecond(r)+" ("+slowest(r)+")")
		}
		t.rows = append(t.rows, append(row, errorCounts(results...)))
	}
	return t
}
