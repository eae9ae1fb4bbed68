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
func (b *bench) runResync() (s section, err error) {
	locks := 1_000_000
	if b.smoke {
		locks = 2000
	}
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	t := table{
		title: fmt.Sprintf("One of %d masters restarts empty and receives %d locks", baselineMasters, locks),
		head:  []string{"", "speed ÷ first row", "seconds", "proxy CPU, s", "extra proxy memory, MB"},
	}
	var first time.Duration
	for i, v := range variants {
		say("resync: %s", v.name)
		cost, err := b.resyncOf(v, locks)
		if err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
		if i == 0 {
			first = cost.took
		}
		t.rows = append(t.rows, []string{
			v.name, fmt.Sprintf("%.2f×", first.Seconds()/cost.took.Seconds()),
			fmt.Sprintf("%.1f", cost.took.Seconds()), fmt.Sprintf("%.1f", cost.cpu.Seconds()), fmt.Sprint(cost.memory >> 20),
		})
	}
	s.tables = []table{t}
	return s, nil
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
