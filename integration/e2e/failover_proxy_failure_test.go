package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	// shortestWait is the least time for which a release must wait in a paused server.
	// No failover is faster, so a shorter wait means that the release missed the pause.
	shortestWait = time.Second
	// lateCommandTime is for how long rivals try the locks after a paused server has resumed.
	lateCommandTime = 3 * opTimeout
)

// harm is what a failure has done to the workers' locks.
type harm struct {
	secondHolders []string // locks that a rival got while their worker held them
	leftHeld      map[workerGroup]int
}

// Each client has holders, who hold their lock when the server fails, and idlers, who do not.
// No command is in flight at that moment, so chance does not decide how many locks are left.
func TestProxyFailureDoesNoMoreHarmThanRedisFailure(t *testing.T) {
	tier.Set(t, tier.Apps)
	var proxyKill harm // a later fault may do as much; the kill itself has only its control
	for _, fault := range []struct {
		name   string
		signal syscall.Signal
	}{{"kill", syscall.SIGKILL}, {"pause", syscall.SIGSTOP}, {"drain", syscall.SIGTERM}} {
		var control harm
		t.Run(fault.name+"/Redis", func(t *testing.T) { control = measureHarm(t, startRedisSite(t), fault.signal) })
		t.Run(fault.name+"/proxies", func(t *testing.T) {
			got := measureHarm(t, startQuorumSite(t), fault.signal)
			expectNoMoreHarm(t, got, control, proxyKill)
			if fault.signal == syscall.SIGKILL {
				proxyKill = got
			}
		})
	}
}

func expectNoMoreHarm(t *testing.T, got, control, kill harm) {
	t.Helper()
	if len(got.secondHolders) > 0 {
		t.Errorf("%d locks got a second holder: %v", len(got.secondHolders), got.secondHolders)
	}
	if control.leftHeld == nil {
		t.Fatal("the control on Redis has no result")
	}
	for group, left := range got.leftHeld {
		if limit := max(control.leftHeld[group], kill.leftHeld[group]); left > limit {
			t.Errorf("%v: %d of %d locks are left held, want at most %d", group, left, workersPerGroup, limit)
		}
	}
}

// startQuorumSite starts three proxies on three masters. Its first host is the leader.
func startQuorumSite(t *testing.T) sentinelSite {
	all := startSentinelProxies(t, 3, startMasters(t, 3).addrs(), "--requirepass", sentinelClientPassword)
	for _, p := range all {
		if err := p.WaitReady(soon); err != nil {
			t.Fatal(err)
		}
	}
	leader, standbys := awaitLeader(t, all)
	return sentinelSite{
		sentinels: []string{leader.sentinel, standbys[0].sentinel, standbys[1].sentinel},
		drains:    true,
		signal:    leader.Signal,
		successor: func() string { next, _ := awaitLeader(t, standbys); return next.Addr },
	}
}

// measureHarm sends a signal to the first host, and lets the workers continue on its successor.
// They stop once more while a paused host resumes, so its old commands meet both held and free locks.
func measureHarm(t *testing.T, site sentinelSite, signal syscall.Signal) harm {
	failing, err := masterNamedBy(site.sentinels[0])
	if err != nil {
		t.Fatal(err)
	}
	slices.Reverse(site.sentinels) // the failing Sentinel is not the subject, so clients ask it last
	w := startWorkers(t, site.sentinels)
	requireHolders(t, w, w.stop(t), "")

	site.signal(signal)
	endsAtOnce := signal == syscall.SIGKILL || signal == syscall.SIGTERM && !site.drains
	if endsAtOnce { // Redis serves for up to 100 ms after SIGTERM, and chance would decide who is served
		awaitExit(t, failing)
	}
	w.resume(t)
	successor := dial(t, site.successor())
	expect(t, successor, "+OK", "AUTH", sentinelClientPassword)
	if signal != syscall.SIGSTOP {
		awaitExit(t, failing)
	}
	w.awaitProgress(t)
	holding := w.stop(t)
	requireHolders(t, w, holding, "Redisson") // it reenters a lock that it could not release

	rivalTime := time.Duration(0)
	if signal == syscall.SIGSTOP {
		requireDelayedReleases(t, w)
		site.signal(syscall.SIGCONT)
		awaitLockReply(t, failing)
		rivalTime = lateCommandTime
	}
	h := harm{secondHolders: takeAsRival(t, successor, holding, rivalTime)}
	w.finish(t)
	h.leftHeld = countLeftHeld(t, successor, w)
	if endsAtOnce && h.leftHeld[workerGroup{plainClient, true}] != workersPerGroup {
		t.Fatalf("the holders without retries must lose their releases, but the locks left held are %v", h.leftHeld)
	}
	t.Logf("second holders: %d of %d; left held, of %d each: %v", len(h.secondHolders), len(holding), workersPerGroup, h.leftHeld)
	return h
}

// requireHolders fails unless the holders of the clients with this prefix hold their locks.
func requireHolders(t *testing.T, w *workers, holding map[string]bool, prefix string) {
	t.Helper()
	for name := range w.sentinelClients {
		if strings.HasPrefix(name, prefix) && strings.Contains(name, "holder") && !holding[name] {
			t.Fatalf("%s does not hold its lock; errors: %q", name, w.events(name, "error"))
		}
	}
}

// requireDelayedReleases fails unless every holder has sent a release into the pause.
func requireDelayedReleases(t *testing.T, w *workers) {
	t.Helper()
	delayed := func(took string) bool {
		d, err := time.ParseDuration(took)
		return err == nil && d >= shortestWait
	}
	for name := range w.sentinelClients {
		if strings.Contains(name, "holder") && !slices.ContainsFunc(w.events(name, "release took"), delayed) {
			t.Fatalf("no release of %s has waited for the paused server", name)
		}
	}
}

// awaitExit waits until a server's port refuses connections.
func awaitExit(t *testing.T, addr string) {
	t.Helper()
	eventually(t, soon, func() error {
		c, err := harness.Dial(addr)
		if err != nil {
			return nil
		}
		_ = c.Close()
		return fmt.Errorf("%s still accepts connections", addr)
	})
}

// awaitLockReply waits until a resumed server runs commands on keys. A replaced server may close
// the first connections.
func awaitLockReply(t *testing.T, addr string) {
	t.Helper()
	eventually(t, soon, func() error {
		c := dial(t, addr)
		if _, err := callWithin(soon, c, "AUTH", sentinelClientPassword); err != nil {
			return err
		}
		_, err := callWithin(soon, c, "EXISTS", "probe")
		return err
	})
}

// takeAsRival tries to acquire the locks for some time, at least once. It returns those that it
// got, and releases them.
func takeAsRival(t *testing.T, c *harness.Conn, locks map[string]bool, length time.Duration) []string {
	t.Helper()
	taken := map[string]bool{}
	for end, last := time.Now().Add(length), false; !last; time.Sleep(workerPause) {
		last = !time.Now().Before(end)
		for name := range locks {
			switch reply := on(t, c, "SET", name, "rival", "NX", "PX", "600000"); reply {
			case "$-1":
			case "+OK":
				taken[name] = true
				expect(t, c, ":1", "EVAL", releaseScript, "1", name, "rival")
			default:
				t.Fatalf("a rival's acquire of %s: got %s, want a grant or a denial", name, reply)
			}
		}
	}
	return slices.Sorted(maps.Keys(taken))
}

// countLeftHeld counts the locks that exist although their workers have ended.
func countLeftHeld(t *testing.T, c *harness.Conn, w *workers) map[workerGroup]int {
	t.Helper()
	left := map[workerGroup]int{}
	for _, group := range w.groups {
		for _, name := range group.names() {
			switch reply := on(t, c, "EXISTS", name); reply {
			case ":0":
			case ":1":
				left[group]++
				errs := w.events(name, "error")
				t.Logf("%s is left held; first errors: %.120q", name, errs[:min(len(errs), 2)])
			default:
				t.Fatalf("EXISTS %s: got %s, want 0 or 1", name, reply)
			}
		}
	}
	return left
}
