package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// awaitRecoveryWait waits until a proxy expects a delayed restart within some bounds.
func awaitRecoveryWait(t *testing.T, p *harness.Proxy, least, most time.Duration) {
	t.Helper()
	eventually(t, 2*time.Minute, func() error {
		seconds, err := p.Metric("redlock_proxy_recovery_wait_seconds")
		if err == nil && (seconds < least.Seconds() || seconds > most.Seconds()) {
			err = fmt.Errorf("the recovery wait is %.0f s, want %v to %v", seconds, least, most)
		}
		return err
	})
}

// awaitListeners waits until n proxies have subscribed to the watermark's announcements.
func awaitListeners(t *testing.T, m masters, n int) {
	t.Helper()
	for _, r := range m {
		eventually(t, soon, func() error {
			got := do(t, r.Addr(), "PUBSUB", "SHARDNUMSUB", "redlock-proxy:horizon:redlock:0")
			return errorUnless(strings.Contains(got, fmt.Sprint(" :", n)), got)
		})
	}
}

func awaitCauseOfWait(t *testing.T, p *harness.Proxy, key string) {
	t.Helper()
	eventually(t, time.Minute, func() error {
		_, advice, _ := strings.Cut(do(t, p.Addr, "REDLOCK", "STATUS"), "The cause is")
		if !strings.Contains(advice, key) || !strings.Contains(advice, "short TTL") {
			return fmt.Errorf("got %q, want the key %s and a remedy", advice, key)
		}
		return nil
	})
}

// The key has its TTL before any scan can find it, so the other proxy knows it only from the announcement.
func TestStatusNamesAKeyThatGetsItsTTLLater(t *testing.T) {
	m := startMasters(t, 3)
	a, b := startProxy(t, m), startProxy(t, m)
	awaitListeners(t, m, 2)
	c := dial(t, a.Addr)
	expect(t, c, ":1", "SETNX", "nightly-report", "token")
	expect(t, c, ":1", "EXPIRE", "nightly-report", "30")
	awaitCauseOfWait(t, b, "nightly-report")
	if info := do(t, b.Addr, "INFO", "everything"); strings.Contains(info, "nightly-report") {
		t.Errorf("INFO, which any user can read, names the key: %s", info)
	}
}

func TestRecoveryWaitFollowsTheKeysBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	m := startMasters(t, 3)
	p, old := startProxy(t, m), startReady(t, releasedBinary(t, harness.LastRelease), m)
	c := dial(t, old.Addr)
	expect(t, c, "+OK", "SET", "daily", "token", "NX", "EX", "86400")
	expect(t, c, ":1", "INCR", "{tag}visits")
	expect(t, c, ":1", "INCR", "ping")
	for _, step := range []struct {
		key  string
		wait time.Duration
	}{{"daily", 24 * time.Hour}, {"{tag}visits", time.Hour}} {
		awaitCauseOfWait(t, p, step.key)
		awaitRecoveryWait(t, p, step.wait-time.Minute, step.wait*5/4)
		awaitRecoveryWait(t, old, step.wait-time.Minute, step.wait*5/4)
		expect(t, c, ":1", "DEL", step.key)
	}
	awaitRecoveryWait(t, p, 0, 2*time.Minute)
}

// The granting proxy and all masters die just after a grant.
func TestSurvivingProxyWaitsForAnotherProxysLock(t *testing.T) {
	tier.Set(t, tier.Slow)
	const ttl = 20 * time.Second
	for name, program := range map[string]string{"current": binary, "last release": releasedBinary(t, harness.LastRelease)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMasters(t, 3)
			survivor, granter := startProxy(t, m), startReady(t, program, m)
			taken := time.Now()
			expectPart(t, do(t, granter.Addr, acquire("job", "a", "20000")...), "+OK")
			granter.Kill()
			restartAll(t, m)
			eventually(t, 3*ttl, func() error {
				if got := do(t, survivor.Addr, acquire("job", "b", "20000")...); got != "+OK" {
					return fmt.Errorf("acquire: %s", got)
				}
				return nil
			})
			if after := time.Since(taken); after < ttl {
				t.Errorf("the lock was granted again after %v, within its TTL of %v", after, ttl)
			}
		})
	}
}

// The counter is named ping because a delayed restart waits an hour for any other.
func TestCounterOnOneMasterSurvivesADelayedRestart(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	a, b := startProxy(t, m), startProxy(t, m)
	expect(t, dial(t, a.Addr), ":1", "INCR", "ping")
	awaitReplyAt(t, ":1", m[2].Addr(), "HEXISTS", "ping", "value")
	restartAll(t, m[:2])
	for _, r := range m[:2] {
		awaitReplyAt(t, ":1", r.Addr(), "EXISTS", membershipRecordKey)
		waitVoting(t, b, r)
	}
	m[2].Kill()
	expect(t, dial(t, b.Addr), ":2", "INCR", "ping")
}
