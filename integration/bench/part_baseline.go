package main

import (
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/integration/internal/harness"
)

// baselineMasters is the number of masters of each variant.
const baselineMasters = 3

// Names of rows.
const (
	currentBuild = "redlock-proxy"
	oneRedis     = "one Redis"
)

// variant is a build of the proxy with its flags, on masters of its own.
type variant struct {
	name, binary string
	flags        []string
	field        *field
}

// runBaseline compares the current build with a release. The variants alternate in
// several rounds, so that other load on the machine affects them alike.
func (b *bench) runBaseline() (s section, err error) {
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	if b.targets || b.quick {
		variants = variants[:2]
	}
	for _, v := range variants {
		if err := b.start(v); err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
		defer v.field.close()
	}
	if b.targets || b.quick {
		err = b.compareVariants(&s, variants, slices.Concat(b.stringWorkloads(), registerWorkloads()))
		return s, err
	}
	if err := variants[len(variants)-1].field.replaceProxy(); err != nil {
		return s, fmt.Errorf("%s: %w", minimalRelay, err)
	}
	if err := b.compareVariants(&s, variants, b.stringWorkloads()); err != nil {
		return s, err
	}
	err = b.compareVariants(&s, variants[:2], registerWorkloads())
	return s, err
}

// workload is one table of the part.
type workload struct {
	name    string
	open    func(addrs []string, callers int) (locker, error)
	load    load
	callers int
	redsync []contestant // with the same driver, if it can take these locks
}

// direct returns the contestants without a proxy.
func (w workload) direct() []contestant {
	return append(slices.Clip(w.redsync), contestant{name: oneRedis, where: onOne, open: w.open})
}

func (b *bench) stringWorkloads() (all []workload) {
	for _, callers := range b.callers {
		if callers > 1 || len(b.callers) == 1 { // one caller measures latency, not throughput
			all = append(all, workload{stringWorkload, openRueidis, distinctKeys, callers, viaMaster[:1]})
		}
	}
	return append(all, workload{"String locks, pooled", openGoRedis, distinctKeys, 64, viaMaster[1:]})
}

func registerWorkloads() []workload {
	return []workload{
		{"Redisson's lock, new names", openHash, distinctKeys, 1, nil},
		{"Redisson's lock, new names", openHash, distinctKeys, 64, nil},
		{redissonWorkload, openPooledHash, distinctKeys, 64, nil},
		{"Redisson's lock, pooled, one name per caller", openPooledHash, oneKey, 64, nil},
		{"Redisson's lock, pooled, held for 300 ms", openPooledHash, heldKey, 64, nil},
		{"Transactions", openTransaction, distinctKeys, 64, nil},
		{counterWorkload, openCounter, sharedKey, counterCallers, nil},
	}
}

// start starts the variant's proxy and masters.
func (b *bench) start(v *variant, redisArgs ...string) (err error) {
	setup := *b
	setup.binary, setup.other, setup.flags = v.binary, "", slices.Concat(b.flags, v.flags)
	v.field, err = setup.startField(baselineMasters, redisArgs...)
	return err
}

// variants returns the baseline, the current build twice, and the relay. The baseline is -other,
// or else the last release. The targets are ratios to release 0.4.0, so -targets uses that.
func (b *bench) variants() (_ []*variant, err error) {
	baseline, build := &variant{name: "-other", binary: b.other}, harness.BuildReleaseWithPGO
	if b.smoke {
		build = harness.BuildRelease // other tests have cached it
	}
	if b.other == "" {
		commit, version := harness.LastRelease, harness.LastVersion
		if b.targets {
			commit, version = harness.UnstampedRelease, "0.4.0"
		}
		baseline.name = "release " + version
		if baseline.binary, err = build("..", commit); err != nil {
			return nil, err
		}
	}
	return []*variant{
		baseline,
		{name: currentBuild, binary: b.binary},
		{name: currentBuild + withUniqueTokens, binary: b.binary, flags: uniqueTokensFlags},
		{name: minimalRelay, binary: b.binary},
	}, nil
}

// compareVariants measures each workload through the variants and without a proxy, and adds
// its table to s.
func (b *bench) compareVariants(s *section, variants []*variant, workloads []workload) error {
	short := *b
	short.only = ""
	for _, w := range workloads {
		goal, hasGoal := w.goal()
		if !strings.Contains(w.name, b.only) || b.targets && !hasGoal {
			continue
		}
		if short.rounds = b.rounds; hasGoal && !b.smoke {
			short.rounds *= 3
		}
		var entries []entry
		for _, v := range variants {
			entries = append(entries, v.field.entries(w.load, w.callers, []contestant{{name: v.name, open: w.open}})...)
		}
		if !b.targets && !b.quick {
			entries = append(entries, variants[len(variants)-1].field.entries(w.load, w.callers, w.direct())...)
		}
		results, err := short.contest(w.name, baselineMasters, w.callers, entries)
		if err != nil {
			return err
		}
		if b.targets {
			s.targets = append(s.targets, goal.measured(&results[1], &results[0]))
		}
		title := fmt.Sprintf("%s, %d masters, callers: %d, %d rounds", w.name, baselineMasters, w.callers, short.rounds)
		if s.Results = append(s.Results, results...); b.quick {
			s.summarize(w, results)
		} else {
			s.tables = append(s.tables, b.print(relativeTable(title, results)))
		}
	}
	return nil
}

// summarize adds a row with the current build's ratios to the section's only table.
func (s *section) summarize(w workload, results []result) {
	baseline, current := &results[0], &results[1]
	if s.tables == nil {
		s.tables = []table{{head: []string{"", "callers", "throughput ÷ " + baseline.Contestant, "proxy CPU ÷ " + baseline.Contestant, "errors"}}}
	}
	s.tables[0].rows = append(s.tables[0].rows, []string{
		w.name, fmt.Sprint(w.callers), times(current, baseline, cyclesOf), times(current, baseline, proxyOf), errorCounts(current),
	})
}

// relativeTable shows each result's throughput as a ratio to that of the first.
func relativeTable(title string, results []result) table {
	relative := column{"÷ first row", func(r *result) string { return times(r, &results[0], cyclesOf) }}
	return tableOf(title, results, slices.Concat([]column{relative}, timesAndCPU)...)
}
