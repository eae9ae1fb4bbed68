package main

import (
	"fmt"
	"os"
	"slices"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// resyncCost is what one resync took.
type resyncCost struct {
	took, cpu time.Duration
	memory    int64 // growth of the proxy's resident memory, in bytes
}

// runResync compares how the last release and the current build refill an empty master.
// The variants take turns, because a shared machine's speed changes within minutes.
func (b *bench) runResync() (s section, err error) {
	locks, rounds := 1_000_000, 3
	if b.smoke {
		locks, rounds = 2000, 1
	}
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	costs := make([][]resyncCost, len(variants))
	for range rounds {
		for i, v := range variants {
			say("resync: %s", v.name)
			cost, err := b.resyncOf(v, locks)
			if err != nil {
				return s, fmt.Errorf("%s: %w", v.name, err)
			}
			costs[i] = append(costs[i], cost)
		}
	}
	t := table{
		title: fmt.Sprintf("One of %d masters restarts empty and receives %d locks", baselineMasters, locks),
		head:  []string{"", "speed ÷ first row", "seconds", "proxy CPU, s", "most extra proxy memory, MB"},
	}
	for i, v := range variants {
		t.rows = append(t.rows, resyncRow(v.name, costs[i], costs[0]))
	}
	s.tables = []table{t}
	return s, nil
}

// resyncRow summarizes the rounds of a variant beside those of the baseline.
func resyncRow(name string, rounds, baseline []resyncCost) []string {
	var speeds, seconds, cpu []float64
	var memory int64
	for i, c := range rounds {
		speeds = append(speeds, baseline[i].took.Seconds()/c.took.Seconds())
		seconds, cpu, memory = append(seconds, c.took.Seconds()), append(cpu, c.cpu.Seconds()), max(memory, c.memory)
	}
	speed := spreadOf(speeds)
	return []string{
		name, fmt.Sprintf("%.2f× (%.2f–%.2f)", speed.median, speed.least, speed.most),
		fmt.Sprintf("%.1f", spreadOf(seconds).median), fmt.Sprintf("%.1f", spreadOf(cpu).median), fmt.Sprint(memory >> 20),
	}
}

func (b *bench) resyncOf(v *variant, locks int) (resyncCost, error) {
	patient := *b
	patient.flags = slices.Concat(b.flags, []string{"--op-timeout", "1s"}) // no lock may be missing
	if err := patient.start(v); err != nil {
		return resyncCost{}, err
	}
	defer v.field.close()
	if err := v.field.fill(locks); err != nil {
		return resyncCost{}, err
	}
	return v.field.resync(locks)
}

// resync restarts a master without its data, and waits until it has the locks and votes.
func (f *field) resync(locks int) (resyncCost, error) {
	// Writing 5 resets the peak resident memory.
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", f.proxy.PID()), []byte("5"), 0); err != nil {
		return resyncCost{}, err
	}
	resident, _, err := f.proxy.Memory()
	if err != nil {
		return resyncCost{}, err
	}
	cpuBefore, err := f.proxy.CPU()
	if err != nil {
		return resyncCost{}, err
	}
	if err := f.masters[0].Restart(); err != nil {
		return resyncCost{}, err
	}
	start := time.Now()
	if err := harness.Eventually(5*time.Minute, func() error { return f.checkRefilled(locks) }); err != nil {
		return resyncCost{}, err
	}
	took := time.Since(start)
	cpu, err := f.proxy.CPU()
	if err != nil {
		return resyncCost{}, err
	}
	_, peak, err := f.proxy.Memory()
	return resyncCost{took, cpu - cpuBefore, peak - resident}, err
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
	votes, err := f.proxy.Metric("redlock_proxy_master_votes")
	if err == nil && int(votes) < len(f.masters) {
		return fmt.Errorf("only %v masters vote", votes)
	}
	return err
}
