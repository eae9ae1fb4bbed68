package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	delayMasters = 3
	// longestPause keeps callers out of lockstep, in which they would all share one batch.
	longestPause = 20 * time.Millisecond
)

var pausedAcquires = load{"acquires with delay", callPaused}

// callPaused locks distinct keys with random pauses, and times only the acquires.
func callPaused(l locker, caller int, prefix string, over *atomic.Bool) (o outcome) {
	ctx := context.Background()
	for n := 0; n == 0 || !over.Load(); n++ {
		time.Sleep(rand.N(longestPause))
		var held lock
		var err error
		o.time("acquire", func() error {
			held, err = l.Acquire(ctx, fmt.Sprint(prefix, caller, ":", n))
			return err
		})
		if err != nil {
			continue
		}
		if err := held.release(ctx); err != nil {
			o.merge(outcome{failed: 1, failure: fmt.Errorf("release: %w", err)})
		}
	}
	return o
}

// delayRow compares the contestants at one distance and number of callers.
type delayRow struct {
	roundTrip           time.Duration
	proxy, redsync, one *result
}

// runDelay measures the latency of an acquire when all servers are equally far away.
func (b *bench) runDelay() (s section, err error) {
	distances, callers := []time.Duration{1, 4, 30, 70}, []int{1, 8, 64}
	if b.smoke {
		distances, callers = distances[1:2], callers[1:2]
	}
	var rows []delayRow
	for _, ms := range distances {
		more, err := b.atDistance(ms*time.Millisecond, callers)
		if err != nil {
			return s, err
		}
		rows = append(rows, more...)
	}
	for _, r := range rows {
		s.Results = append(s.Results, *r.proxy, *r.redsync, *r.one)
	}
	s.tables, s.plot = []table{delayTable(rows)}, delayPlot(rows, callers)
	return s, nil
}

func (b *bench) atDistance(roundTrip time.Duration, callers []int) (rows []delayRow, err error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // one for the line, one for the callers
	delayed := func(f *field, r *harness.Redis) (string, error) { return f.delayed(r, roundTrip) }
	f, err := b.startFieldVia(delayed, delayMasters)
	if err != nil {
		return nil, err
	}
	defer f.close()
	addr, err := delayed(f, f.one)
	if err != nil {
		return nil, err
	}
	one := viaOne[0]
	one.open = func(_ []string, n int) (locker, error) { return viaOne[0].open([]string{addr}, n) }
	contestants := []contestant{viaProxy[0], viaMaster[0], one}
	unfiltered := *b
	unfiltered.only = "" // a row needs all three
	for _, n := range callers {
		r, err := unfiltered.contest(pausedAcquires.name, delayMasters, n, f.entries(pausedAcquires, n, contestants))
		if err != nil {
			return nil, err
		}
		rows = append(rows, delayRow{roundTrip, &r[0], &r[1], &r[2]})
	}
	return rows, nil
}

func delayTable(rows []delayRow) table {
	t := table{
		title: fmt.Sprintf("Acquire p50 in ms, %d masters", delayMasters),
		head:  []string{"Added round trip", "callers", "redlock-proxy", "redsync", "one Redis", "proxy ÷ one Redis", "redsync ÷ one Redis", errorsOfThree},
	}
	for _, r := range rows {
		ratios := r.ratios()
		t.rows = append(t.rows, []string{
			fmt.Sprint(r.roundTrip.Milliseconds(), " ms"), fmt.Sprint(r.proxy.Callers), p50Millis(r.proxy), p50Millis(r.redsync), p50Millis(r.one),
			fmt.Sprintf("%.2f×", ratios[0]), fmt.Sprintf("%.2f×", ratios[1]), errorCounts(r.proxy, r.redsync, r.one),
		})
	}
	return t
}

func p50Millis(r *result) string { return fmt.Sprintf("%.2f", r.median(p50Of)/1000) }
