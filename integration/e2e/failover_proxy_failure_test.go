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

// Every holder sends its release into the pause, repeats it through the next leader, and locks again.
// The workers stop while the old leader resumes, so its commands meet both held and free locks.
// The random faults of the step compare rarely meet that sequence.
func TestPausedLeaderSparesRedissonsNextLocks(t *testing.T) {
	tier.Set(t, tier.Apps)
	all := startSentinelProxies(t, 3, startMasters(t, 3).addrs(), "--requirepass", sentinelClientPassword)
	for _, p := range all {
		if err := p.WaitReady(soon); err != nil {
			t.Fatal(err)
		}
	}
	leader, standbys := awaitLeader(t, all)
	// The paused Sentinel is not the subject, so clients ask it last.
	w := startWorkers(t, []string{standbys[1].sentinel, standbys[0].sentinel, leader.sentinel})
	requireHolders(t, w, w.stop(t))

	leader.Signal(syscall.SIGSTOP)
	w.resume(t)
	next, _ := awaitLeader(t, standbys)
	rival := dial(t, next.Addr)
	expect(t, rival, "+OK", "AUTH", sentinelClientPassword)
	w.awaitProgress(t)
	holding := w.stop(t)
	requireHolders(t, w, holding)
	requireDelayedReleases(t, w)

	leader.Thaw()
	awaitLockReply(t, leader.Addr)
	if taken := takeAsRival(t, rival, holding, lateCommandTime); len(taken) > 0 {
		t.Errorf("%d of %d locks got a second holder: %v", len(taken), len(holding), taken)
	}
	w.finish(t)
	for name := range w.sentinelClients {
		expect(t, rival, ":0", "EXISTS", name)
	}
}

// requireHolders fails unless all holders hold their locks.
func requireHolders(t *testing.T, w *workers, holding map[string]bool) {
	t.Helper()
	for name := range w.sentinelClients {
		if strings.Contains(name, "holder") && !holding[name] {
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

// awaitLockReply waits until a resumed server runs commands on keys. A replaced server may close
// the first connections.
func awaitLockReply(t *testing.T, addr string) {
	t.Helper()
	eventually(t, soon, func() error {
		c := dial(t, addr)
		if _, err := c.Do("AUTH", sentinelClientPassword); err != nil {
			return err
		}
		reply, err := c.Do("EXISTS", "probe")
		return errorUnless(reply == ":0", fmt.Sprintf("EXISTS: got %s, %v; want 0", reply, err))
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
