package e2e

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// These tests only check that nothing happens too early, which no load on the machine can cause.

// clockSlop allows for expiries that are rounded to milliseconds.
const clockSlop = time.Millisecond

// shortTTLs lie below and above the padding, and above the TTL at which a long op timeout adds to it.
var shortTTLs = []time.Duration{20 * time.Millisecond, 700 * time.Millisecond}

func millisOf(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// mustAcquire returns when it sent the acquire that was granted. A busy machine may be too slow for one.
func mustAcquire(t *testing.T, c *harness.Conn, key string, ttl time.Duration) (sent time.Time) {
	t.Helper()
	eventually(t, soon, func() error {
		sent = time.Now()
		if got := on(t, c, acquire(key, "holder", millisOf(ttl))...); got != "+OK" {
			return fmt.Errorf("acquire: %s", got)
		}
		return nil
	})
	return sent
}

// notBefore repeats a command until it gets a reply, which must not come before a time.
func notBefore(t *testing.T, end time.Time, c *harness.Conn, reply string, args ...string) {
	t.Helper()
	for got := on(t, c, args...); got != reply; got = on(t, c, args...) {
		if time.Since(end) > soon {
			t.Fatalf("%.40q: still %s, want %s", args, got, reply)
		}
		time.Sleep(2 * time.Millisecond)
	}
	if early := time.Until(end); early > clockSlop {
		t.Errorf("%.40q: got %s %v early", args, reply, early)
	}
}

// rivals are the ways to take a key: in Redlock, and in the register after adoption.
var rivals = map[string]func(key string) (reply string, args []string){
	"SET": func(key string) (string, []string) { return "+OK", acquire(key, "rival", "1000") },
	"HSETNX": func(key string) (string, []string) {
		const take = "if redis.call('hsetnx', KEYS[1], 'rival', 1) == 0 then return 0 end return redis.call('pexpire', KEYS[1], 1000)"
		return ":1", []string{"EVAL", take, "1", key}
	},
}

// inParallel runs a test for each short TTL, with a fresh key.
func inParallel(t *testing.T, name string, test func(t *testing.T, key string, ttl time.Duration)) {
	for _, ttl := range shortTTLs {
		t.Run(fmt.Sprint(name, "/", ttl), func(t *testing.T) {
			t.Parallel()
			test(t, t.Name(), ttl)
		})
	}
}

func TestMixedOpTimeoutsHideNoLockEarly(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	brief, patient := startProxy(t, m, "--op-timeout", "100ms"), startProxy(t, m, "--op-timeout", "2s")
	for name, pair := range map[string][2]*harness.Proxy{"brief grants": {brief, patient}, "patient grants": {patient, brief}} {
		for what, absent := range map[string]func(key string) (string, []string){
			"GET":      func(key string) (string, []string) { return "$-1", []string{"GET", key} },
			"adoption": func(key string) (string, []string) { return `""`, []string{"GETRANGE", key, "0", "1"} },
			"renewal":  func(key string) (string, []string) { return "$-1", []string{"SET", key, "holder", "XX", "KEEPTTL"} },
			"acquire":  rivals["SET"],
		} {
			inParallel(t, name+"/"+what, func(t *testing.T, key string, ttl time.Duration) {
				holder, other := dial(t, pair[0].Addr), dial(t, pair[1].Addr)
				reply, args := absent(key)
				notBefore(t, mustAcquire(t, holder, key, ttl).Add(ttl), other, reply, args...)
			})
		}
	}
}

func TestNoGrantComesEarlyDuringAnUpgrade(t *testing.T) {
	tier.Set(t, tier.Variants)
	m := startMasters(t, 3)
	old := startReady(t, releasedBinary(t, harness.LastRelease), m)
	current := startReady(t, binary, m)
	for name, pair := range map[string][2]*harness.Proxy{"old grants": {old, current}, "current grants": {current, old}} {
		for what, rival := range rivals {
			inParallel(t, name+"/"+what, func(t *testing.T, key string, ttl time.Duration) {
				holder, other := dial(t, pair[0].Addr), dial(t, pair[1].Addr)
				reply, args := rival(key)
				const leastSlack = 10 * time.Millisecond // for which a reply may be held up
				notBefore(t, mustAcquire(t, holder, key, ttl).Add(ttl+leastSlack), other, reply, args...)
			})
		}
	}
}

// A Redlock library stores no padding, so the proxy takes the end of its lock for one.
func TestNoGrantComesEarlyBesideARedlockLibrary(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	for what, rival := range rivals {
		inParallel(t, what, func(t *testing.T, key string, ttl time.Duration) {
			other, sent := dial(t, p.Addr), time.Now()
			for _, r := range m {
				expect(t, dial(t, r.Addr()), "+OK", acquire(key, "library", millisOf(ttl))...)
			}
			reply, args := rival(key)
			notBefore(t, sent.Add(ttl), other, reply, args...)
		})
	}
}

// ShedLock unlocks by cutting the TTL down to what is left of its minimum lock time.
func TestShorteningDuringALatencySpikeIsNotDenied(t *testing.T) {
	relays, addrs := relayed(t, startMasters(t, 3))
	c := dial(t, startProxyOn(t, addrs).Addr)
	for i, delay := range []time.Duration{12, 12, 45, 45} {
		key := strconv.Itoa(i)
		expect(t, c, "+OK", acquire(key, "holder", "300000")...)
		for _, r := range relays {
			r.Delay(delay * time.Millisecond)
		}
		args := [][]string{extend(key, "holder", "5"), {"SET", key, "holder", "XX", "PX", "5"}}[i%2]
		if got := on(t, c, args...); got != ":1" && got != "+OK" && !orNoQuorum(got) {
			t.Errorf("%.40q with a delay of %d ms: got %s", args, delay, got)
		}
		for _, r := range relays {
			r.Delay(0)
		}
	}
}
