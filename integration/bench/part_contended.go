package main

import (
	"fmt"
	"slices"
)

const (
	pollerCount = 1000
	hotCallers  = 64
)

// runPollers measures callers that all ask for one key, again and again, while
// it goes from hand to hand.
func (b *bench) runPollers() (s section, err error) {
	callers := pollerCount
	if b.smoke {
		callers = 50
	}
	s, err = b.contended(onePolledKey, callers, pollerColumns())
	s.notes = append(s.notes, fmt.Sprintf("Each poller retries after %v; the winner holds the lock for %v.", pollPause, pollHold))
	return s, err
}

func pollerColumns() []column {
	return []column{
		{"hand-overs/s", func(r *result) string { return fmt.Sprintf("%.1f", r.median(cyclesOf)) }},
		{"acquires sent/s", func(r *result) string { return figure(r.median(triesOf)) }},
		{"SETs/s at a master", func(r *result) string { return figure(r.median(atMasterOf)) }},
		{"÷ sent", func(r *result) string { return fmt.Sprintf("%.3f", shareAtMaster(r)) }},
		{"CPU µs per acquire: proxy", perTry(proxyOf)},
		{"masters", perTry(masterOf)},
		{"client", perTry(clientOf)},
	}
}

func triesOf(s sample) float64    { return s.Tries }
func atMasterOf(s sample) float64 { return s.AtMaster }

// shareAtMaster is how much of what pollers send arrives at a master.
func shareAtMaster(r *result) float64 {
	return quotient(figure(r.median(atMasterOf)), figure(r.median(triesOf)))
}

// perTry shows a CPU time per acquire instead of per cycle.
func perTry(number func(sample) float64) func(*result) string {
	return func(r *result) string {
		return orNone("%.1f", r.median(func(s sample) float64 { return number(s) * s.Cycles / max(s.Tries, 1) }))
	}
}

// runHot measures callers that share a few keys.
func (b *bench) runHot() (section, error) {
	tries := column{"acquires/cycle", func(r *result) string {
		return fmt.Sprintf("%.2f", r.median(func(s sample) float64 { return s.Tries / max(s.Cycles, 1) }))
	}}
	s, err := b.contended(hotKeys, hotCallers, slices.Concat(timesAndCPU, []column{tries}))
	s.notes = append(s.notes, fmt.Sprintf("A denied caller retries after %v; p50 and p99 cover the time from its first attempt to its release.", hotPause))
	return s, err
}

// contended measures a load where callers are in each other's way.
func (b *bench) contended(what load, callers int, columns []column) (s section, err error) {
	for _, n := range b.masters {
		f, err := b.startField(n)
		if err != nil {
			return s, err
		}
		defer f.close()
		results, err := b.contest(what.name, n, callers, f.entries(what, callers, viaProxy, viaMaster, viaOne))
		if err != nil {
			return s, err
		}
		s.Results = append(s.Results, results...)
		s.tables = append(s.tables, b.print(tableOf(fmt.Sprintf("%d masters", n), results, columns...)))
		f.close()
	}
	return s, nil
}
