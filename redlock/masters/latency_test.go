package masters

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock"
)

func TestWriteLatency(t *testing.T) {
	const ms = time.Millisecond
	steady := slices.Repeat([]time.Duration{1000 * ms}, 5)
	for name, tt := range map[string]struct {
		batches          []time.Duration // one every two seconds
		calls            int             // beyond the first
		reads            bool
		idle             time.Duration
		shown, sustained time.Duration
	}{
		"steady":          {batches: steady, shown: 1000 * ms, sustained: 1000 * ms},
		"a first write":   {batches: steady[:1], shown: 1000 * ms},
		"one stall":       {batches: []time.Duration{ms, ms, ms, ms, 900 * ms}, shown: ms, sustained: ms},
		"recovered":       {batches: append(slices.Clone(steady), ms, ms, ms), shown: ms, sustained: ms},
		"stale":           {batches: steady, idle: latencyLife},
		"a burst":         {batches: slices.Repeat([]time.Duration{90 * ms}, 5), calls: 999, shown: ms, sustained: ms},
		"only slow reads": {batches: steady, reads: true, sustained: 1000 * ms},
	} {
		var l latency
		now := time.Minute
		for _, took := range tt.batches {
			calls := slices.Repeat([]*redlock.Call{{}}, 1+tt.calls)
			l.observe(calls, slices.Repeat([]redlock.Answer{{Status: redlock.Answered, Applied: !tt.reads}}, len(calls)), now, now+took)
			now += 2 * time.Second
		}
		now += tt.idle
		if shown, sustained := l.writes.typical(now).Round(ms), l.sustained(now).Round(ms); shown != tt.shown || sustained != tt.sustained {
			t.Errorf("%s: got %v shown and %v sustained, want %v and %v", name, shown, sustained, tt.shown, tt.sustained)
		}
	}
}

func TestBatchesInOneStallAreOneSample(t *testing.T) {
	var p peaks
	const end = 10 * time.Second
	for sent := time.Duration(0); sent < end; sent += 100 * time.Millisecond {
		p.add(sent, end, end-sent)
	}
	if got := p.sustained(end); got != 0 {
		t.Errorf("got %v, want no sustained latency", got)
	}
}
