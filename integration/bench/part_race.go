package main

import (
	"fmt"
	"slices"
	"sync/atomic"
)

// racedKeys is hotKeys with the callers divided between two proxies.
var racedKeys = load{"8 hot keys through two proxies", func(l locker, caller int, prefix string, over *atomic.Bool) outcome {
	return callHot(l.(lockerPair).of(caller), caller, prefix, over)
}}

// lockerPair has a client for each of two proxies.
type lockerPair struct {
	locker
	second locker
}

func openLockerPair(addrs []string, callers int) (locker, error) {
	first, err := openGoRedis(addrs[:1], callers)
	if err != nil {
		return nil, err
	}
	second, err := openGoRedis(addrs[1:], callers)
	if err != nil {
		first.Close()
		return nil, err
	}
	return lockerPair{first, second}, nil
}

// of returns a caller's client. The callers that begin with the same key use both.
func (p lockerPair) of(caller int) locker {
	if caller/hotKeyCount%2 == 0 {
		return p.locker
	}
	return p.second
}

func (p lockerPair) Close() {
	p.locker.Close()
	p.second.Close()
}

// runRace compares the current build with a release on string locks that are contended through
// two proxies, first with all masters and then without one.
func (b *bench) runRace() (s section, err error) {
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	variants = variants[:2]
	for _, v := range variants {
		if err := b.start(v); err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
		defer v.field.close()
		if err := v.field.addProxy(v.binary, slices.Concat(b.flags, v.flags)); err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
	}
	s.tables = []table{raceTable(variants[0].name)}
	if err := b.race(&s, "All masters up", variants); err != nil {
		return s, err
	}
	for _, v := range variants {
		v.field.loseMaster()
	}
	err = b.race(&s, "One master down", variants)
	return s, err
}

// loseMaster kills the last master, and leaves it out of the CPU times.
func (f *field) loseMaster() {
	last := len(f.masters) - 1
	f.masters[last].Kill()
	f.masters = f.masters[:last]
}

func raceTable(baseline string) table {
	return table{
		title: fmt.Sprintf("%d callers on %d keys, %d masters: ratios to %s", hotCallers, hotKeyCount, baselineMasters, baseline),
		head:  []string{"", "throughput", "p99", "proxy CPU per cycle", "errors: current, " + baseline},
	}
}

// race measures the variants, and adds a row to the section's table.
func (b *bench) race(s *section, condition string, variants []*variant) error {
	var entries []entry
	for _, v := range variants {
		entries = append(entries, v.field.entries(racedKeys, hotCallers, []contestant{{name: v.name, where: throughAll, open: openLockerPair}})...)
	}
	both := *b
	both.only = ""
	results, err := both.contest(condition, baselineMasters, hotCallers, entries)
	if err != nil {
		return err
	}
	baseline, current := &results[0], &results[1]
	s.Results = append(s.Results, results...)
	s.tables[0].rows = append(s.tables[0].rows, []string{
		condition, times(current, baseline, cyclesOf), times(current, baseline, p99Of), times(current, baseline, proxyOf), errorCounts(current, baseline),
	})
	return nil
}
