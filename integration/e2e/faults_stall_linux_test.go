package e2e

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	stallRelease  = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`
	stallHashLock = `redis.call('hset', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], 600000)`
	stallHashFree = `if redis.call('hexists', KEYS[1], ARGV[1]) == 1 then return redis.call('del', KEYS[1]) end return 0`
)

// waitForKeys waits until every master has all keys.
func waitForKeys(t *testing.T, m masters, keys ...string) {
	t.Helper()
	eventually(t, soon, func() error {
		for _, r := range m {
			if got := do(t, r.Addr(), append([]string{"EXISTS"}, keys...)...); got != fmt.Sprint(":", len(keys)) {
				return fmt.Errorf("%s has %s of %d keys", r.Addr(), got, len(keys))
			}
		}
		return nil
	})
}

func TestReleasesSurviveAStallOfAMajority(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before connections close
	m := startMasters(t, 3)
	granting, other := startProxy(t, m), startProxy(t, m)
	c := dial(t, granting.Addr)
	for _, key := range []string{"same", "other", "deleted"} {
		expect(t, c, "+OK", "SET", key, "t", "NX", "EX", "600")
	}
	expect(t, c, ":1", "EVAL", stallHashLock, "1", "hash", "t")
	waitForKeys(t, m, "same", "other", "deleted", "hash")

	m[0].Freeze()
	m[1].Freeze()
	replies := map[string]func() string{
		"same":    sendNow(t, granting.Addr, "EVAL", stallRelease, "1", "same", "t"),
		"other":   sendNow(t, other.Addr, "EVAL", stallRelease, "1", "other", "t"),
		"deleted": sendNow(t, granting.Addr, "DEL", "deleted"),
		"hash":    sendNow(t, other.Addr, "EVAL", stallHashFree, "1", "hash", "t"),
	}
	time.Sleep(400 * time.Millisecond) // the stall
	m[0].Thaw()
	m[1].Thaw()
	for key, reply := range replies {
		if got := reply(); got != ":1" {
			t.Errorf("the release of %q answered %s", key, got)
		}
		expect(t, c, ":0", "EXISTS", key)
	}
}

// A batch is in flight during the pause. Its reply waits in the socket, so the masters are not silent.
func TestReleasesSurviveAPauseOfTheProxy(t *testing.T) {
	tier.Set(t, tier.Timing) // must pause a batch in flight
	m := startMasters(t, 3)
	var addrs []string
	for _, r := range m {
		relay, err := harness.StartRelay(r.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(relay.Close)
		relay.Delay(10 * time.Millisecond)
		addrs = append(addrs, relay.Addr())
	}
	p := startProxyOn(t, addrs)
	c := dial(t, p.Addr)
	for round := range 3 {
		key := fmt.Sprint("k", round)
		expect(t, c, "+OK", "SET", key, "t", "NX", "EX", "600")
		sendNow(t, p.Addr, "GET", "busy")
		time.Sleep(5 * time.Millisecond) // half the way to the masters
		if !p.FreezeIdle() {
			t.Fatal("cannot pause the proxy")
		}
		reply := sendNow(t, p.Addr, "EVAL", stallRelease, "1", key, "t")
		time.Sleep(1500 * time.Millisecond) // the pause: longer than a master may be silent
		p.Thaw()
		if got := reply(); got != ":1" {
			t.Errorf("pause %d: the release answered %s", round, got)
		}
	}
}

func TestCommandsWaitForTheConnectionsOfANewProxy(t *testing.T) {
	m := startMasters(t, 3)
	c := dial(t, startProxy(t, m).Addr)
	for i := range 10 {
		key := fmt.Sprint("k", i)
		expect(t, c, "+OK", "SET", key, "t", "NX", "EX", "600")
		p := startUnreadyProxy(t, m.addrs())
		var first *harness.Conn
		for deadline := time.Now().Add(soon); first == nil && time.Now().Before(deadline); {
			first, _ = harness.Dial(p.Addr) // refused until the proxy listens
		}
		if first == nil {
			t.Fatal("the proxy does not listen")
		}
		expect(t, first, ":1", "EVAL", stallRelease, "1", key, "t")
		_ = first.Close()
		p.Kill()
	}
}
