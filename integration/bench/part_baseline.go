package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// baselineMasters is the number of masters of each variant.
const baselineMasters = 3

// variant is a build of the proxy with its flags, on masters of its own.
type variant struct {
	name, binary string
	flags        []string
	field        *field
}

// runBaseline compares the current build with a release. The variants alternate in
// many short rounds, so that other load on the machine affects them alike.
func (b *bench) runBaseline() (s section, err error) {
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	for _, v := range variants {
		setup := *b
		setup.binary, setup.other, setup.flags = v.binary, "", slices.Concat(b.flags, v.flags)
		if v.field, err = setup.startField(baselineMasters); err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
		defer v.field.close()
	}
	for _, callers := range b.callers {
		if callers == 1 && len(b.callers) > 1 {
			continue // one caller measures latency, not throughput
		}
		results, err := b.compareVariants(variants, callers)
		if err != nil {
			return s, err
		}
		s.Results = append(s.Results, results...)
		s.tables = append(s.tables, baselineTable(results, callers))
	}
	memory, err := b.memoryTable(variants)
	s.tables = append(s.tables, memory)
	return s, err
}

// variants returns the baseline and then the current build. Both are compiled without
// PGO, unless -other names the baseline: that is compared with -binary.
func (b *bench) variants() (_ []*variant, err error) {
	baseline, current := &variant{name: "-other", binary: b.other}, b.binary
	if b.other == "" {
		baseline.name = "release " + harness.LastRelease
		if baseline.binary, err = harness.BuildRelease("..", harness.LastRelease); err != nil {
			return nil, err
		}
		if current, err = harness.BuildWith("..", b.dir, nil); err != nil {
			return nil, err
		}
	}
	return []*variant{
		baseline,
		{name: "current", binary: current},
		{name: "current" + withUniqueTokens, binary: current, flags: uniqueTokensFlags},
	}, nil
}

func (b *bench) compareVariants(variants []*variant, callers int) ([]result, error) {
	var entries []entry
	for _, v := range variants {
		entries = append(entries, v.field.entries(distinctKeys, callers, []contestant{{name: v.name, open: openRueidis}})...)
	}
	short := *b
	short.only = ""
	if !b.smoke {
		short.rounds, short.seconds = 4*b.rounds, max(b.seconds/3, 400*time.Millisecond)
	}
	return short.contest(distinctKeys.name, baselineMasters, callers, entries)
}

func baselineTable(results []result, callers int) table {
	relative := column{"÷ baseline", func(r *result) string { return fmt.Sprintf("%.2f×", ratio(r, &results[0], cyclesOf)) }}
	title := fmt.Sprintf("%d masters, %d callers, %d short rounds", baselineMasters, callers, len(results[0].Samples))
	return tableOf(title, results, slices.Concat([]column{relative}, timesAndCPU)...)
}

func (b *bench) memoryTable(variants []*variant) (table, error) {
	locks := 50_000
	if b.smoke {
		locks = 2000
	}
	t := table{title: fmt.Sprintf("Memory of one master with %d locks (10-byte keys, 24-byte tokens)", locks), head: []string{"", "bytes per lock"}}
	for _, v := range variants {
		bytes, err := v.field.masterMemoryFor(locks)
		if err != nil {
			return t, fmt.Errorf("%s: %w", v.name, err)
		}
		t.rows = append(t.rows, []string{v.name, strconv.Itoa(bytes / locks)})
	}
	return t, nil
}

// masterMemoryFor acquires locks and returns by how many bytes one master grew.
func (f *field) masterMemoryFor(locks int) (int, error) {
	p, err := openPipeline(f.front)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	before, err := usedMemory(f.masters[0])
	if err != nil {
		return 0, err
	}
	if err := p.fill(locks); err != nil {
		return 0, err
	}
	time.Sleep(200 * time.Millisecond) // the master may lag behind the quorum, or be rehashing
	after, err := usedMemory(f.masters[0])
	return after - before, err
}

func usedMemory(r *harness.Redis) (bytes int, err error) {
	info, err := harness.Do(r.Addr(), "INFO", "memory")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(info, "used_memory:")
	_, err = fmt.Sscanf(rest, "%d", &bytes)
	return bytes, err
}
