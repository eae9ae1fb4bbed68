package e2e

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

const (
	shortStall   = 300 * time.Millisecond // leaves a busy machine most of the timeout
	longestStall = 900 * time.Millisecond
)

func stallsOf(length time.Duration) []slowdown {
	return []slowdown{mastersStall(2, length), mastersStall(3, length), proxyStalls(length)}
}

func mildSlowdowns() []slowdown {
	return append(stallsOf(shortStall), fsyncTakes(60*time.Millisecond), jitterUpTo(100*time.Millisecond))
}

func severeSlowdowns() []slowdown {
	return append(stallsOf(longestStall), fsyncTakes(300*time.Millisecond), jitterUpTo(300*time.Millisecond))
}

// checkEveryKind sends every kind of command as each slowdown begins, and again if it lasts.
func checkEveryKind(t *testing.T, slowdowns []slowdown, ttl time.Duration, flags func(*testing.T) []string) {
	kinds := slices.Sorted(maps.Keys(commandKinds))
	for _, slow := range slowdowns {
		t.Run(slow.name, func(t *testing.T) {
			s := startSlowSite(t, flags(t)...)
			clients := s.prepare(t, "onset", ttl, kinds...)
			slow.around(t, s, func() { clients.send(t) })
			clients.check(t)
			if slow.steady {
				clients = s.prepare(t, "steady", ttl, kinds...)
				clients.send(t)
				clients.check(t)
			}
		})
	}
}

func defaultFlags(*testing.T) []string      { return nil }
func withUniqueTokens(*testing.T) []string  { return []string{"--unique-tokens", "*"} }
func withDataBackend(t *testing.T) []string { return dataBackendFlags(startRedis(t)) }

func TestSlownessOnlyDelaysCommands(t *testing.T) {
	t.Parallel()
	checkEveryKind(t, append(mildSlowdowns(), mastersStall(3, 75*time.Millisecond)), time.Minute, defaultFlags)
}

func TestSlownessOnlyDelaysCommandsWithUniqueTokens(t *testing.T) {
	tier.Set(t, tier.Variants)
	checkEveryKind(t, mildSlowdowns(), time.Minute, withUniqueTokens)
}

func TestSlownessOnlyDelaysCommandsWithADataBackend(t *testing.T) {
	tier.Set(t, tier.Variants)
	checkEveryKind(t, mildSlowdowns(), time.Minute, withDataBackend)
}

func TestSlownessAtTheLimitOnlyDelaysCommands(t *testing.T) {
	tier.Set(t, tier.Timing) // stalls end 100 ms before the timeout
	const ttl = 10 * time.Second
	t.Run("default", func(t *testing.T) { checkEveryKind(t, severeSlowdowns(), ttl, defaultFlags) })
	t.Run("unique tokens", func(t *testing.T) { checkEveryKind(t, severeSlowdowns(), ttl, withUniqueTokens) })
	t.Run("data backend", func(t *testing.T) { checkEveryKind(t, severeSlowdowns(), ttl, withDataBackend) })
}

func TestSlownessOnlyDelaysCommandsWithShortTTLs(t *testing.T) {
	tier.Set(t, tier.Timing) // must finish within a TTL of 1 s
	checkEveryKind(t, mildSlowdowns(), time.Second, defaultFlags)
	checkEveryKind(t, stallsOf(longestStall), 3*time.Second, defaultFlags)
}

// Without other writes, the proxy's probes see fast masters.
func TestSlowDiskOnlyDelaysALoneClient(t *testing.T) {
	t.Parallel()
	s := startSlowSite(t)
	fsyncTakes(60*time.Millisecond).around(t, s, func() {
		for i, kind := range slices.Repeat([]string{"hash-acquire", "acquire"}, 3) {
			client := s.prepare(t, fmt.Sprint(i), time.Minute, kind)
			client.send(t)
			client.check(t)
			time.Sleep(200 * time.Millisecond)
		}
	})
}

// Register writes cannot be rolled back. After an error, a hash lock would stay held without an
// owner, and a fair lock's waiter would block its queue.
func TestHashLocksOutlastAStallBeyondTheTimeout(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before the register gives up
	for _, slow := range []slowdown{mastersStall(2, 1100*time.Millisecond), mastersStall(2, 1500*time.Millisecond)} {
		t.Run(slow.name, func(t *testing.T) {
			s := startSlowSite(t)
			clients := s.prepare(t, "stalled", time.Minute, "hash-acquire", "hash-reenter", "hash-release", "fair-lock")
			slow.around(t, s, func() { clients.send(t) })
			clients.check(t)
		})
	}
}

func TestAcquiresOutlastAStallOfOverOneRound(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before the register gives up
	s := startSlowSite(t)
	for _, r := range s.relays {
		r.Delay(time.Millisecond) // so that the stall meets acquires in each of their rounds
	}
	conns := dialAccepted(t, s.proxy.Addr, 16)
	repeatDuring(t, len(conns), func(client, round int) error {
		key := fmt.Sprint(client, ":", round)
		take := takeAs(client%2 == 0, key, "mine", 10*time.Minute)
		got, err := conns[client].Do(take.args...)
		if got != take.want {
			return fmt.Errorf("%s: got %s, %v", key, got, err)
		}
		return nil
	}, func() {
		for range 3 {
			time.Sleep(time.Second)
			mastersStall(2, 1100*time.Millisecond).around(t, s, func() {})
		}
	})
}

// takeAs is the successful acquire of a hash lock or a string lock.
func takeAs(hash bool, key, token string, ttl time.Duration) step {
	if hash {
		return step{[]string{"EVAL", holdHash, "1", key, millisOf(ttl), token}, "$-1"}
	}
	return step{acquire(key, token, millisOf(ttl)), "+OK"}
}

func TestJitterLeavesBusyLocksOutOfTheRegister(t *testing.T) {
	tier.Set(t, tier.Timing) // load for a fixed period
	const locks, clients = 8, 24
	s := startSlowSite(t)
	conns := append(dialAccepted(t, s.proxy.Addr, clients/2), dialAccepted(t, s.addProxy(t, binary).Addr, clients/2)...)
	keys := numberedKeys("busy", locks)
	repeatDuring(t, clients, func(client, round int) error {
		time.Sleep(time.Duration(50+(client*31+round*97)%200) * time.Millisecond)
		key, token, want := keys[client%locks], fmt.Sprint(client, ":", round), "$-1"
		got, err := conns[client].Do(acquire(key, token, "3000")...)
		if got == "+OK" {
			want = ":1"
			got, err = conns[client].Do(release(key, token)...)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
		return err
	}, func() {
		jitterUpTo(100*time.Millisecond).around(t, s, func() { time.Sleep(10 * time.Second) })
	})
	for _, key := range keys {
		for i, r := range s.masters {
			if isFrozen(t, r, key) {
				t.Errorf("%s has moved to the register on master %d", key, i+1)
			}
		}
	}
}
