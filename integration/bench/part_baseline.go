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

// Names of rows.
const (
	currentBuild = "current"
	oneRedis     = "one Redis"
)

// registerCallers are the numbers of callers for workloads that use the register.
var registerCallers = []int{1, 64}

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
	if b.targets {
		variants = variants[:2]
	}
	for _, v := range variants {
		if err := b.start(v); err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
		defer v.field.close()
	}
	if b.targets {
		err = b.compareVariants(&s, variants, slices.Concat(b.stringWorkloads(), registerWorkloads()))
		return s, err
	}
	if err := variants[len(variants)-1].field.replaceProxy(); err != nil {
		return s, fmt.Errorf("%s: %w", minimalRelay, err)
	}
	if err := b.compareVariants(&s, variants, b.stringWorkloads()); err != nil {
		return s, err
	}
	memory, err := b.memoryTable(variants[:3]) // before Redisson leaves records that expire meanwhile
	if err != nil {
		return s, err
	}
	s.tables = append(s.tables, memory)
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
// or else the last release.
func (b *bench) variants() (_ []*variant, err error) {
	baseline, build := &variant{name: "-other", binary: b.other}, harness.BuildReleaseWithPGO
	if b.smoke {
		build = harness.BuildRelease // other tests have cached it
	}
	if b.other == "" {
		baseline.name = "release " + harness.LastVersion
		if baseline.binary, err = build("..", harness.LastRelease); err != nil {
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
		if !b.targets {
			entries = append(entries, variants[len(variants)-1].field.entries(w.load, w.callers, w.direct())...)
		}
		results, err := short.contest(w.name, baselineMasters, w.callers, entries)
		if err != nil {
			return err
		}
		if hasGoal {
			s.targets = append(s.targets, goal.measured(&results[1], &results[0]))
		}
		title := fmt.Sprintf("%s, %d masters, callers: %d, %d rounds", w.name, baselineMasters, w.callers, short.rounds)
		s.Results, s.tables = append(s.Results, results...), append(s.tables, relativeTable(title, results))
	}
	return nil
}

// relativeTable shows each result's throughput as a ratio to that of the first.
func relativeTable(title string, results []result) table {
	relative := column{"÷ first row", func(r *result) string { return fmt.Sprintf("%.2f×", ratio(r, &results[0], cyclesOf)) }}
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
	before, err := infoField(f.masters[0], "used_memory")
	if err != nil {
		return 0, err
	}
	if err := p.fill(locks); err != nil {
		return 0, err
	}
	time.Sleep(200 * time.Millisecond) // the master may lag behind the quorum, or be rehashing
	after, err := infoField(f.masters[0], "used_memory")
	return after - before, err
}

func infoField(r *harness.Redis, name string) (n int, err error) {
	info, err := harness.Do(r.Addr(), "INFO")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(info, name+":")
	_, err = fmt.Sscanf(rest, "%d", &n)
	return n, err
}
