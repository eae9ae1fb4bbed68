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

// registerCallers are the numbers of callers for workloads that use the register.
var registerCallers = []int{1, 64}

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
		if err := b.start(v); err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
		defer v.field.close()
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

func (b *bench) stringWorkloads() (all []workload) {
	for _, callers := range b.callers {
		if callers > 1 || len(b.callers) == 1 { // one caller measures latency, not throughput
			all = append(all, workload{"String locks", openRueidis, distinctKeys, callers, viaMaster[:1]})
		}
	}
	return append(all, workload{"String locks, pooled", openGoRedis, distinctKeys, 64, viaMaster[1:]})
}

func registerWorkloads() []workload {
	return []workload{
		{"Redisson's lock, new names", openHash, distinctKeys, 1, nil},
		{"Redisson's lock, new names", openHash, distinctKeys, 64, nil},
		{"Redisson's lock, pooled, new names", openPooledHash, distinctKeys, 64, nil},
		{"Redisson's lock, pooled, one name per caller", openPooledHash, oneKey, 64, nil},
		{"Redisson's lock, pooled, held for 300 ms", openPooledHash, heldKey, 64, nil},
		{"Transactions", openTransaction, distinctKeys, 64, nil},
	}
}

// start starts the variant's proxy and masters.
func (b *bench) start(v *variant) (err error) {
	setup := *b
	setup.binary, setup.other, setup.flags = v.binary, "", slices.Concat(b.flags, v.flags)
	v.field, err = setup.startField(baselineMasters)
	return err
}

// variants returns the baseline, the current build twice, and the relay. Both builds are without
// PGO, unless -other names the baseline: that is compared with -binary.
func (b *bench) variants() (_ []*variant, err error) {
	baseline, current := &variant{name: "-other", binary: b.other}, b.binary
	if b.other == "" {
		baseline.name = "release " + harness.LastVersion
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
		{name: minimalRelay, binary: current},
	}, nil
}

// compareVariants measures each workload through the variants and without a proxy, and adds
// its table to s.
func (b *bench) compareVariants(s *section, variants []*variant, workloads []workload) error {
	short := *b
	short.only = ""
	if !b.smoke {
		short.rounds, short.seconds = 2*b.rounds, max(b.seconds/3, 400*time.Millisecond)
	}
	for _, w := range workloads {
		if !strings.Contains(w.name, b.only) {
			continue
		}
		var entries []entry
		for _, v := range variants {
			entries = append(entries, v.field.entries(w.load, w.callers, []contestant{{name: v.name, open: w.open}})...)
		}
		direct := variants[len(variants)-1].field.entries(w.load, w.callers, w.redsync, []contestant{{name: "one Redis", where: onOne, open: w.open}})
		results, err := short.contest(w.name, baselineMasters, w.callers, append(entries, direct...))
		if err != nil {
			return err
		}
		title := fmt.Sprintf("%s, %d masters, callers: %d, %d short rounds", w.name, baselineMasters, w.callers, short.rounds)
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
