package admission

import (
	"testing"
	"testing/synctest"
	"time"
)

const (
	patience = 100 * time.Millisecond
	slack    = 40 * time.Millisecond
)

func fullGate() *Gate {
	start := time.Now()
	g := New(func() time.Duration { return time.Since(start) }, patience)
	time.Sleep(time.Hour) // idleness is not an outage
	for range initialLimit {
		g.Enter(g.now())
	}
	return g
}

func TestClientsProceedWhenThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, passed := fullGate(), make(chan time.Duration, 3)
		for range 3 {
			go func() {
				g.Wait()
				passed <- g.now()
			}()
		}
		time.Sleep(patience / 2)
		g.Leave(false, 0, 0, slack)
		for range 3 {
			if got, want := <-passed, time.Hour+patience/2; got != want {
				t.Errorf("a client proceeded at %v, want %v", got, want)
			}
		}
	})
}

func TestGateOpensWhileMastersAreSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := fullGate()
		for range 1000 {
			g.Wait()
			g.Enter(g.now())
		}
		if got := g.now() - time.Hour; got != patience {
			t.Errorf("waited for %v in total, want %v", got, patience)
		}
		if g.Leave(true, time.Hour, 0, slack); !g.Full() {
			t.Error("the gate stayed open after an answer")
		}
	})
}

func TestLimitFollowsQueueingDelay(t *testing.T) {
	for _, tt := range []struct {
		name            string
		took, roundTrip time.Duration
		waiting         int32
		want            int64
	}{
		{"quick without demand", 0, 0, 0, initialLimit},
		{"quick with demand", 0, 0, 1, initialLimit + 200},
		{"distant but quick", slack / 2, slack / 2, 1, initialLimit + 200},
		{"distant with jitter", 3 * slack, 2 * slack, 1, minLimit + 400},
		{"queueing", slack, 0, 1, minLimit},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := fullGate()
			g.waiting.Store(tt.waiting)
			time.Sleep(tt.took)
			for range 200 {
				g.Leave(true, time.Hour, tt.roundTrip, slack)
			}
			if got := g.limit.Load(); got != tt.want {
				t.Errorf("%s: got limit %d, want %d", tt.name, got, tt.want)
			}
		})
	}
}
