package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// driveUntilStatus repeats a step until REDLOCK STATUS contains all texts.
func driveUntilStatus(t *testing.T, p *harness.Proxy, step func(), texts ...string) (status string) {
	t.Helper()
	eventually(t, soon, func() error {
		step()
		status = do(t, p.Addr, "REDLOCK", "STATUS")
		for _, text := range texts {
			if !strings.Contains(status, text) {
				return fmt.Errorf("want %q in %s", text, status)
			}
		}
		return nil
	})
	return status
}

func TestRefusedCommandsReachListLogMetricAndHeadline(t *testing.T) {
	t.Parallel()
	p := startWithPatterns(t, startMasters(t, 3), startRedis(t), "*:lock")
	c := dial(t, p.Addr)
	fail := func() {
		on(t, c, "MSET", "a:lock", "secret", "a", "secret")
		on(t, c, "EVAL", "redis.call('GET',KEYS[1]) return redis.call('GET',KEYS[2])", "2", "b:lock", "b")
		for _, step := range [][]string{{"MULTI"}, {"SET", "c", "1"}, {"SET", "c:lock", "secret"}, {"EXEC"}} {
			on(t, c, step...)
		}
	}
	status := driveUntilStatus(t, p, fail, "% of commands", "they use lock keys together with other keys", "correct --lock-keys")
	want := wantedFinding{"failing_commands", "warning", "% of commands", "correct --lock-keys"}
	eventually(t, soon, func() error {
		fail() // the finding ends soon after the last failure
		return errors.Join(want.shownBy(t, p), errorUnless(strings.Contains(p.Log(), "finding="+want.name), "the log lacks it"))
	})
	failures := do(t, p.Addr, "REDLOCK", "FAILURES")
	for _, key := range []string{"a:lock", "b:lock", "c:lock"} {
		if !strings.Contains(failures, key) || strings.Contains(failures, "secret") {
			t.Errorf("want %s and no value in %s", key, failures)
		}
	}
	counted, err := p.Metric("redlock_proxy_errors_total")
	if code, _, _ := p.Get("/readyz"); err != nil || counted < 10 || code != 200 || strings.Contains(status, "Nothing to do") {
		t.Errorf("counted %v (%v); /readyz says %d; status: %s", counted, err, code, status)
	}
	eventually(t, soon, func() error { return errorUnless(strings.Contains(p.Log(), "commands fail because"), p.Log()) })
}

func TestMasterWhoseRepliesDoNotCountIsNotShownAsVoting(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	link, err := harness.StartRelay(m[2].Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	p := startProxyOn(t, []string{m[0].Addr(), m[1].Addr(), link.Addr()}, "--op-timeout", "200ms")
	c := dial(t, p.Addr)
	use := func() { on(t, c, "GET", "lock") }
	driveUntilStatus(t, p, use, "3 of 3 masters vote")
	link.Delay(150 * time.Millisecond)
	driveUntilStatus(t, p, use, link.Addr()+" does not vote (its replies do not count: they take", "raise --op-timeout")
	link.Delay(0)
	driveUntilStatus(t, p, use, "3 of 3 masters vote")
	do(t, m[1].Addr(), "ACL", "SETUSER", "default", "resetkeys", "~redlock-proxy:*")
	driveUntilStatus(t, p, use, "but no other master may fail: "+m[1].Addr())
}

func TestReplacedMasterIsNoMemberWhileItIsDown(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 4)
	startProxy(t, m[:3]).Kill()
	m[2].Kill()
	p := startProxy(t, m)
	driveUntilStatus(t, p, func() {}, m[2].Addr()+" is down", "start the server")
	change(t, p.Addr, "REPLACE", m[2].Addr(), m[3].Addr())
	driveUntilStatus(t, p, func() {}, "Locks work: 3 of 3 masters vote.", "Nothing to do.", "no member")
}
