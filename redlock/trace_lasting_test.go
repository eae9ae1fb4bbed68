package redlock

import (
	"testing"
	"time"

	"redlock-proxy/internal/grants"
)

// spend takes all that fits of one lifetime, and returns how many traces that were.
func (b *TraceBudget) spend(lifetime, now time.Duration) (n int) {
	for n <= maxLastingTraces && b.take(lifetime, now) {
		n++
	}
	return n
}

func TestTraceBudgetLimitsEachLifetime(t *testing.T) {
	var b TraceBudget
	for _, lifetime := range []time.Duration{BriefTrace, LongTrace} {
		if got := b.spend(lifetime, 0); got != 100_000 {
			t.Errorf("%d traces of %v fit, want 100000", got, lifetime)
		}
	}
}

func TestTraceBudgetHasRoomAgainAfterTheLifetime(t *testing.T) {
	for _, lifetime := range []time.Duration{BriefTrace, LongTrace} {
		var b TraceBudget
		slot := lifetime / traceSlots
		first, second := slot-1, lifetime/2
		b.take(lifetime, first)
		b.spend(lifetime, second)
		for _, tt := range []struct {
			now  time.Duration
			want int
		}{
			{first + lifetime - 1, 0},
			{first + lifetime + slot, 1},
			{second + lifetime - 1, 0},
			{second + lifetime + slot, maxLastingTraces - 1},
			{1000 * lifetime, maxLastingTraces},
		} {
			if got := b.spend(lifetime, tt.now); got != tt.want {
				t.Errorf("at %v, %d traces of %v fit, want %d", tt.now, got, lifetime, tt.want)
			}
		}
	}
}

// releaseBesideDeadMaster releases a lock that all masters have stored. Its hint shows a TTL in
// milliseconds, unless that is 0. It returns the longest lifetime that the first master was asked for.
func (h *handDriven) releaseBesideDeadMaster(ttl int64) (out Outcome, lasts time.Duration) {
	h.q.traces = true
	acquire := &Op{Swap: acquireOf("a"), Unified: true, Done: func(*Op) {}}
	h.q.Start(acquire, 0)
	for i := range h.masters {
		h.created(i)
	}
	h.q.Claim(acquire)
	h.q.Settle(acquire)
	if table := h.q.grants; ttl != 0 { // as the server does after its reply
		table.Update(grants.LockOf(table.Index, acquire.Swap.Key, []byte("a")), func(g *grants.Grant) { g.SetTTL(table.Now(), ttl) })
	}

	h.masters[2].down = "connection refused"
	release := &Op{Swap: releaseOf("a"), Unified: true, Done: func(*Op) {}}
	h.q.Start(release, 0)
	for len(h.masters[0].calls) > 0 {
		lasts = max(lasts, h.masters[0].calls[0].Tracer.Lasts)
		h.mine(0, 30_000, true)
		h.mine(1, 30_000, true)
	}
	return release.Outcome, lasts
}

func TestLifetimeOfAHintedRelease(t *testing.T) {
	for _, tt := range []struct {
		name        string
		ttl         int64
		spent       time.Duration // the lifetime whose budget is spent, if any
		wantLasts   time.Duration
		wantOmitted uint64
	}{
		{name: "short TTL", ttl: 58_000, wantLasts: BriefTrace},
		{name: "long TTL", ttl: 120_000, wantLasts: LongTrace},
		{name: "unknown TTL", wantLasts: LongTrace},
		{name: "other budget spent", ttl: 58_000, spent: LongTrace, wantLasts: BriefTrace},
		{name: "brief budget spent", ttl: 58_000, spent: BriefTrace, wantOmitted: 1},
		{name: "long budget spent", ttl: 120_000, spent: LongTrace, wantOmitted: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newHandDriven(t, 3)
			if tt.spent != 0 {
				h.q.traceBudget.spend(tt.spent, h.now)
			}
			out, lasts := h.releaseBesideDeadMaster(tt.ttl)
			if !out.Applied || out.Err != nil {
				t.Errorf("the release answered %+v, want 1", out)
			}
			if omitted := h.q.Stats.OmittedTraces.Load(); lasts != tt.wantLasts || omitted != tt.wantOmitted {
				t.Errorf("got a lifetime of %v and %d omitted traces, want %v and %d", lasts, omitted, tt.wantLasts, tt.wantOmitted)
			}
		})
	}
}
