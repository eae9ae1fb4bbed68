package admission

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/timing"
)

const (
	ms    = time.Millisecond
	slack = 40 * ms
)

// withFullGate runs a test in virtual time. The gate's rounds began after an hour.
func withFullGate(t *testing.T, test func(t *testing.T, g *Gate)) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		g := New(func() time.Duration { return time.Since(start) }, timing.For(0), func() bool { return true })
		time.Sleep(time.Hour) // idleness is not an outage
		for !g.Full() {
			g.Enter(g.now())
		}
		test(t, g)
	})
}

// queueUp lets one client wait for each letter. Capitals are holders.
func queueUp(g *Gate, clients string) <-chan rune {
	passed := make(chan rune, len(clients))
	for _, name := range clients {
		lane := Ordinary
		if name < 'a' {
			lane = Holders
		}
		go func() {
			g.Reserve(1, lane, nil)
			passed <- name
		}()
		synctest.Wait()
	}
	return passed
}

func TestClientsProceedWhenThereIsRoom(t *testing.T) {
	for clients, want := range map[string]string{"abc": "abc", "abAB": "ABab", "abABCDEFGHIJ": "ABCDEFGHaIJb"} {
		withFullGate(t, func(t *testing.T, g *Gate) {
			passed, got := queueUp(g, clients), ""
			for range clients {
				g.Leave(false, 0, 0, slack)
				if synctest.Wait(); len(passed) != 1 || g.TryReserve(1) {
					t.Fatalf("room for one admitted %d waiters, or a newcomer", len(passed))
				}
				got += string(<-passed)
			}
			if got != want {
				t.Errorf("got the order %s, want %s", got, want)
			}
		})
	}
}

func TestGateOpensWhileMastersAreSilent(t *testing.T) {
	withFullGate(t, func(t *testing.T, g *Gate) {
		for range 1000 {
			g.Reserve(1, Ordinary, nil)
		}
		if got, want := g.now()-time.Hour, g.times.AdmissionSilence()+g.times.Tick(); got != want {
			t.Errorf("waited for %v in total, want %v", got, want)
		}
		if g.Leave(true, time.Hour, 0, slack); len(queueUp(g, "a")) > 0 {
			t.Error("the gate stayed open after an answer")
		}
		time.Sleep(time.Minute)
	})
}

func TestPauseOfTheProxyIsNotSilence(t *testing.T) {
	withFullGate(t, func(t *testing.T, g *Gate) {
		var pause atomic.Int64
		now := g.now
		g.now = func() time.Duration { return now() + time.Duration(pause.Load()) }
		passed := queueUp(g, "a")
		pause.Store(int64(time.Minute))
		if time.Sleep(100 * ms); len(passed) > 0 {
			t.Error("the gate opened")
		}
		<-passed
	})
}

func TestGateOpensWhenAMajorityIsDown(t *testing.T) {
	withFullGate(t, func(t *testing.T, g *Gate) {
		var down atomic.Bool
		g.reachable = func() bool { return !down.Load() }
		passed := queueUp(g, strings.Repeat("a", 100))
		down.Store(true)
		for range 100 {
			<-passed
			g.Reserve(1, Ordinary, nil)
		}
		if got := g.now() - time.Hour; got != g.times.Tick() {
			t.Errorf("waited for %v, want one tick", got)
		}
	})
}

func TestCanceledWaiterTakesNoRoom(t *testing.T) {
	withFullGate(t, func(t *testing.T, g *Gate) {
		cancel := make(chan struct{})
		if close(cancel); g.Reserve(1, Ordinary, cancel) {
			t.Error("a full gate admitted it")
		}
		if g.Leave(false, 0, 0, slack); !g.TryReserve(1) {
			t.Error("the room is taken")
		}
	})
}

func TestBlockedTasksDoNotStarveOtherKeys(t *testing.T) {
	withFullGate(t, func(t *testing.T, g *Gate) {
		g.BeginTask(nil, maxLimit)
		for range baseLimit {
			g.Leave(false, 0, 0, slack)
		}
		passed := queueUp(g, "abABC")
		time.Sleep(g.times.Tick())
		if synctest.Wait(); len(passed) != 4 {
			t.Errorf("%d clients passed in a tick, want the holders and one more", len(passed))
		}
		time.Sleep(time.Minute)
	})
}

func TestTasksOnOneGroupCountLess(t *testing.T) {
	g := New(nil, timing.For(0), nil)
	fill := func(groups int) int {
		var begun []Task
		for !g.Full() {
			begun = append(begun, g.BeginTask(fmt.Append(nil, len(begun)%groups), 1))
		}
		for _, task := range begun {
			g.EndTask(task)
		}
		return len(begun)
	}
	if got, want := fill(1), 1+(baseLimit-1)*sharing; got != want {
		t.Errorf("one group: %d tasks fill the gate, want %d", got, want)
	}
	if got := fill(1000); got < baseLimit || got > 2*baseLimit { // hashes collide
		t.Errorf("distinct groups: %d tasks fill the gate, want about %d", got, baseLimit)
	}
}

func TestLimitFollowsQueueingDelay(t *testing.T) {
	const from, rounds = 256, 400
	for _, tt := range []struct {
		name            string
		took, roundTrip time.Duration
		wanted          bool
		want            int64
	}{
		{"quick without demand", 0, 0, false, from},
		{"quick with demand", 0, 0, true, from + rounds},
		{"distant but quick", slack / 2, slack / 2, true, from + rounds},
		{"distant with jitter", 3 * slack, 2 * slack, true, busyLimit + 400},
		{"queueing", slack, 0, true, busyLimit},
		{"one slow fsync", 300 * ms, 300 * ms, true, from + rounds/slowGrowth},
		{"two slow fsyncs", 600 * ms, 600 * ms, true, minLimit},
	} {
		var l limit
		l.init(timing.For(0))
		l.Store(from)
		for range rounds {
			l.adjust(0, tt.took, tt.roundTrip, slack, tt.wanted)
		}
		if got := l.Load(); got != tt.want {
			t.Errorf("%s: got limit %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestQuickRoundAmongSlowOnesLeavesTheLimit(t *testing.T) {
	for after, want := range map[time.Duration]int64{300 * ms: minLimit, time.Second: baseLimit} {
		var l limit
		l.init(timing.For(0))
		for range baseLimit {
			l.adjust(0, 600*ms, 0, slack, true)
		}
		if l.adjust(after, ms, 0, slack, true); l.Load() != want {
			t.Errorf("after %v: got limit %d, want %d", after, l.Load(), want)
		}
	}
}

func TestUnusedLimitIsReset(t *testing.T) {
	for load, want := range map[int64]int64{900: 1000, 10: baseLimit} {
		var l limit
		l.init(timing.For(0))
		l.Store(1000)
		for now := range 3000 {
			l.use(time.Duration(now)*ms, load)
		}
		if got := l.Load(); got != want {
			t.Errorf("load %d: got limit %d, want %d", load, got, want)
		}
	}
}
