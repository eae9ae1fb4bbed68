package pubsub

import (
	"sync/atomic"
	"testing"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
)

// watchGaps returns a bus with a subscription to "jobs" on every server, and counts its gaps.
func watchGaps(t *testing.T, servers ...*realredis.Server) (*Bus, *atomic.Int32) {
	t.Helper()
	b, gaps := open(t, servers...), new(atomic.Int32)
	b.OnTopicGap(func(func(Topic) bool) { gaps.Add(1) })
	subscribeAll(t, b, Topic{Name: "jobs"})
	return b, gaps
}

// awaitSettled waits until n links are interrupted, and the others have all their answers.
func awaitSettled(t *testing.T, b *Bus, n int) {
	t.Helper()
	realredis.Await(t, "the links have settled", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		interrupted := 0
		for _, l := range b.links {
			if l.interrupted() {
				interrupted++
			} else if l.wantsProbe || len(l.asked) > 0 {
				return false
			}
		}
		return interrupted == n
	})
}

func TestRollingRestartIsNoGap(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 3)
	b, gaps := watchGaps(t, servers...)
	for _, s := range servers {
		s.Kill()
		awaitSettled(t, b, 1)
		s.Start()
		awaitSettled(t, b, 0)
	}
	if got := gaps.Load(); got != 0 {
		t.Errorf("got %d gaps, want none", got)
	}
}

func TestLostQuorumIsAGapWhenItBeginsAndWhenItEnds(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 3)
	b, gaps := watchGaps(t, servers...)
	servers[0].Kill()
	servers[1].Kill()
	realredis.Await(t, "the first gap", func() bool { return gaps.Load() == 1 })
	subscribe(t, b, Topic{Name: "acknowledged without a quorum"})
	servers[0].Start()
	realredis.Await(t, "the second gap", func() bool { return gaps.Load() == 2 })
	servers[1].Start()
	awaitSettled(t, b, 0)
	if got := gaps.Load(); got != 2 {
		t.Errorf("got %d gaps, want 2", got)
	}
}

// A connection is found dead only after a timeout. By then the other master is back.
func TestInterruptionsThatOverlapUnnoticedAreAGap(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 3)
	relay := realredis.RunRelay(t, servers[0].Addr, nil)
	b, gaps := open(t, &realredis.Server{Addr: relay.Addr()}, servers[1], servers[2]), new(atomic.Int32)
	b.links[0].timeout = dial.AnswerTimeout
	b.OnTopicGap(func(func(Topic) bool) { gaps.Add(1) })
	subscribeAll(t, b, Topic{Name: "jobs"})
	relay.Block()
	servers[1].Must("CLIENT KILL TYPE pubsub")
	realredis.Await(t, "a gap", func() bool { return gaps.Load() > 0 })
}

func TestSubscriptionThatTimesOutIsAGapWhenItIsMade(t *testing.T) {
	t.Parallel()
	relay := realredis.RunRelay(t, realredis.Run(t).Addr, nil)
	b, gaps := open(t, &realredis.Server{Addr: relay.Addr()}), new(atomic.Int32)
	b.links[0].timeout = 100 * dial.AnswerTimeout
	b.OnTopicGap(func(func(Topic) bool) { gaps.Add(1) })
	relay.Block()
	var ready atomic.Bool
	b.Subscribe(Topic{Name: "jobs"}, func(*Message) {}).WhenReady(func() { ready.Store(true) })
	realredis.Await(t, "the subscription times out", ready.Load)
	before := gaps.Load()
	relay.Unblock()
	realredis.Await(t, "a gap", func() bool { return gaps.Load() > before })
}
