//go:build linux

package fault

import (
	"context"
	"math/rand/v2"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	longestShortStall = 900 * time.Millisecond
	// slowestFsync gives a write latency of 600 ms, because a write also waits for the fsync in progress.
	slowestFsync = 300 * time.Millisecond
	mostJitter   = 100 * time.Millisecond
	steadyLength = 4 * time.Second
)

// slowFaults may only delay commands.
func slowFaults() []fault {
	return []fault{
		{name: "slow disks", run: slowDisks},
		{name: "jitter", run: jitter},
		{name: "short stall of a majority", run: func(t *turn, on *target) error {
			t.stallMasters(on.master.Place, len(t.stage.Masters)/2+1)
			return nil
		}},
		{name: "short stall of all masters", run: func(t *turn, _ *target) error {
			t.stallMasters(0, len(t.stage.Masters))
			return nil
		}},
		{name: "short stall of a proxy", run: func(t *turn, on *target) error {
			t.stallProxy(on, longestShortStall)
			return nil
		}},
		{name: "throttled proxy", run: throttled},
	}
}

func slowDisks(t *turn, _ *target) error {
	if err := t.stage.Disk.SetLatency(slowestFsync * time.Duration(1+t.rand.IntN(5)) / 5); err != nil {
		return err
	}
	t.pause(steadyLength, steadyLength)
	return t.stage.Disk.SetLatency(0)
}

func jitter(t *turn, _ *target) error {
	var networks []*harness.Relay
	for _, p := range t.stage.Proxies {
		networks = append(networks, p.Networks...)
	}
	ctx, cancel := context.WithTimeout(t.ctx, steadyLength)
	defer cancel()
	// The number of draws depends on timing, so they must not come from the sequence of faults.
	harness.Jitter(ctx, networks, mostJitter, rand.New(rand.NewPCG(t.rand.Uint64(), 0)))
	return nil
}

func (t *turn) stallMasters(first, n int) {
	for i := range n {
		s := t.stage.Masters[(first+i)%len(t.stage.Masters)].Server()
		s.Freeze()
		defer s.Thaw()
	}
	t.pause(longestShortStall/3, longestShortStall)
}

func (t *turn) stallProxy(on *target, longest time.Duration) {
	if on.proxy.Freeze() {
		t.pause(longest/3, longest)
		on.proxy.Thaw()
	}
}

// throttled imitates a CPU limit, which stops a process for the rest of each 100 ms period.
func throttled(t *turn, on *target) error {
	for range 30 {
		t.stallProxy(on, 80*time.Millisecond)
		t.pause(20*time.Millisecond, 50*time.Millisecond)
	}
	return nil
}
