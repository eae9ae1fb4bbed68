//go:build linux

package caller

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/stage"
)

// The scenes with otherLock reproduce expected failures. If one fails because its waiter wakes up,
// delete the entry in package expected, its recognizer and its row in docs/limits.md.

const (
	libraryLock = "lock:k" // named as by python-redis-lock, so the waiter's proxy checks it
	otherLock   = "k"
)

// wakeUpScene is a python-redis-lock that is held through the first of two proxies.
type wakeUpScene struct {
	*waiting
	t     *testing.T
	first *stage.Proxy
}

// startStage starts three masters without persistence, and waits until all of them vote.
func startStage(t *testing.T, cfg stage.Config) *stage.Stage {
	binary, err := os.Getenv("TEST_PROXY_BINARY"), error(nil)
	if binary == "" {
		if binary, err = harness.Build("../../..", t.TempDir()); err != nil {
			t.Fatal(err)
		}
	}
	cfg.Binary, cfg.Masters = binary, 3
	if cfg.Durable == nil {
		cfg.Durable = func(int) bool { return false }
	}
	servers, err := stage.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = servers.Close() })
	if err := servers.AwaitVotes(3); err != nil {
		t.Fatal(err)
	}
	return servers
}

func newWakeUpScene(t *testing.T, key string) (s wakeUpScene) {
	servers := startStage(t, stage.Config{Proxies: 2})
	j := newTestJob(t, servers.Proxies[0].Addr, servers.Proxies[1].Addr)
	j.key = key
	s = wakeUpScene{j.newWaiting(styleNamed("signal"), true), t, servers.Proxies[0]}
	if s.interval = 250 * time.Millisecond; !s.take(0, ledger.Wrong) {
		t.Fatal(j.crew.Ledger.Findings())
	}
	return s
}

// beginRelease returns once the other proxy reads the lock as free.
func (s wakeUpScene) beginRelease() <-chan ledger.Op {
	reply := make(chan ledger.Op, 1)
	go func() {
		op, _ := s.release()
		reply <- op
	}()
	if err := harness.Eventually(hangTimeout, func() error {
		if got, err := harness.Do(s.crew.Proxies[1], "EXISTS", s.key); got != ":0" {
			return fmt.Errorf("EXISTS answers %s, %v", got, err)
		}
		return nil
	}); err != nil {
		s.t.Fatal(err)
	}
	return reply
}

func (s wakeUpScene) kill() { s.load.FailOver(0, s.first.Process().Kill) }

// expectSleep waits for longer than the proxy's poll of the list.
func (s wakeUpScene) expectSleep() {
	s.t.Helper()
	if a, ok := s.nextArrival(); ok {
		s.t.Errorf("the waiter got %s", a.text)
	}
	s.judge()
}

// killDuringRelease kills the first proxy before it learns that its release has freed the lock.
func (s wakeUpScene) killDuringRelease() {
	s.join()
	for _, network := range s.first.Networks {
		network.LoseReplies(true)
	}
	reply := s.beginRelease()
	s.kill()
	if op := <-reply; op.Answered() {
		s.t.Fatalf("the release got %s, want no reply", op.Reply)
	}
}

func TestWaiterOfPythonRedisLockOutlivesTheReleasingProxy(t *testing.T) {
	s := newWakeUpScene(t, libraryLock)
	s.killDuringRelease()
	s.interval = hangTimeout / probes
	a, ok := s.nextArrival()
	if !ok || !slices.Equal(elementsOf(a.text), []string{signalList(libraryLock), "1"}) {
		t.Fatalf("the waiter got %q, want its signal", a.text)
	}
	s.end(a)
	if s.judge(); len(kindsFound(s.job)) > 0 {
		t.Errorf("got %v, want no finding", s.crew.Ledger.Findings())
	}
}

func TestUnansweredReleaseStillLosesItsSignal(t *testing.T) {
	s := newWakeUpScene(t, otherLock)
	s.killDuringRelease()
	if s.expectSleep(); !slices.Contains(kindsFound(s.job), ledger.Asleep) {
		t.Errorf("got %v, want a sleeping waiter", s.crew.Ledger.Findings())
	}
}

// The waiter blocks while the masters' replies are on their way, so its announcement follows them.
func TestUnannouncedWaiterStillMissesItsSignal(t *testing.T) {
	tier.Set(t, tier.Timing) // must kill the proxy within a round trip
	s := newWakeUpScene(t, otherLock)
	for _, network := range s.first.Networks {
		network.Delay(300 * time.Millisecond)
	}
	reply := s.beginRelease()
	s.join()
	blocked, op := s.waiters[0].Blocked, <-reply
	s.kill()
	if op.Reply != ":0" || blocked == 0 || blocked > op.Arrived {
		t.Fatalf("the release got %s at %v, want :0 after the waiter blocked at %v", op.Reply, op.Arrived, blocked)
	}
	s.expectSleep()
}
