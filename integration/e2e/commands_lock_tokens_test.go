package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// relayEach puts a relay in front of each master.
func relayEach(t *testing.T, m masters) (relays []*harness.Relay, addrs []string) {
	t.Helper()
	for _, addr := range m.addrs() {
		r, err := harness.StartRelay(addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.Close)
		relays, addrs = append(relays, r), append(addrs, r.Addr())
	}
	return relays, addrs
}

// startZones starts three proxies, each next to one master and farther from the others.
func startZones(t *testing.T) (proxies []string) {
	m := startMasters(t, 3)
	for zone := range m {
		relays, addrs := relayEach(t, m)
		for i, r := range relays {
			r.Delay(time.Duration((i+len(m)-zone)%len(m)) * time.Millisecond)
		}
		proxies = append(proxies, startProxyOn(t, addrs).Addr)
	}
	return proxies
}

// sendFunc sends one command and returns its reply.
type sendFunc func(args ...string) string

// lockRecipe is a way in which applications lock with a constant token.
type lockRecipe struct {
	name, token string
	acquire     func(send sendFunc, key, token string) bool
	compares    bool // the release is compare-and-delete instead of DEL
}

func acquireBySetNX(send sendFunc, key, token string) bool {
	return send("SET", key, token, "NX", "PX", "60000") == "+OK"
}

// acquireByWatch locks as arq does.
func acquireByWatch(send sendFunc, key, token string) bool {
	if send("WATCH", key); send("EXISTS", key) != ":0" {
		send("UNWATCH")
		return false
	}
	send("MULTI")
	send("PSETEX", key, "60000", token)
	return send("EXEC") == "[+OK]"
}

func TestConstantTokenHasOneHolder(t *testing.T) {
	t.Parallel()
	checkRecipes(t,
		lockRecipe{"compare-and-delete", "1", acquireBySetNX, true},
		lockRecipe{"WATCH", "1", acquireByWatch, false})
}

func TestConstantTokenHasOneHolderWithOtherRecipes(t *testing.T) {
	tier.Set(t, tier.Variants)
	checkRecipes(t,
		lockRecipe{"DEL", "1", acquireBySetNX, false},
		lockRecipe{"long token", "6f1c0b52-9d3e-4a77-b8a4-0e5d2c91f3ab", acquireBySetNX, true})
}

func checkRecipes(t *testing.T, recipes ...lockRecipe) {
	proxies := startZones(t)
	for _, recipe := range recipes {
		t.Run(recipe.name, func(t *testing.T) {
			lock := &contendedLock{t: t, lockRecipe: recipe, deadline: time.Now().Add(2 * soon)}
			var workers sync.WaitGroup
			for i := range 9 {
				send := sendWithoutErrors(t, dial(t, proxies[i%len(proxies)]))
				workers.Go(func() { lock.work(send, rand.New(rand.NewPCG(uint64(i), 1))) })
			}
			workers.Wait()
		})
	}
}

// sendWithoutErrors fails the test on any error reply: the masters are healthy.
func sendWithoutErrors(t *testing.T, c *harness.Conn) sendFunc {
	return func(args ...string) string {
		reply, err := c.Do(args...)
		if err != nil || strings.HasPrefix(reply, "-") {
			t.Errorf("%s: got %s, %v", args[0], reply, err)
		}
		return reply
	}
}

// contendedLock is one lock that workers take in turn.
type contendedLock struct {
	lockRecipe
	t               *testing.T
	deadline        time.Time
	holders, grants atomic.Int32
}

func (l *contendedLock) work(send sendFunc, pauses *rand.Rand) {
	for l.grants.Load() < 100 && !l.t.Failed() {
		if time.Now().After(l.deadline) {
			l.t.Errorf("the lock is stuck after %d grants", l.grants.Load())
		}
		if l.acquire(send, l.name, l.token) {
			l.holdAndRelease(send)
		}
		time.Sleep(time.Duration(pauses.Int64N(int64(10 * time.Millisecond))))
	}
}

func (l *contendedLock) holdAndRelease(send sendFunc) {
	grant := l.grants.Add(1)
	if n := l.holders.Add(1); n > 1 {
		l.t.Errorf("grant %d: %d holders", grant, n)
	}
	time.Sleep(5 * time.Millisecond)
	l.holders.Add(-1)
	release := []string{"DEL", l.name}
	if l.compares {
		release = []string{"EVAL", releaseScript, "1", l.name, l.token}
	}
	if reply := send(release...); reply != ":1" {
		l.t.Errorf("grant %d: the release answered %s, want :1", grant, reply)
	}
}

// Applications that deduplicate with SET NX drop a job on nil.
func TestFreshKeyIsNeverDenied(t *testing.T) {
	tier.Set(t, tier.Timing) // random jitter
	relays, addrs := relayEach(t, startMasters(t, 3))
	p := startProxyOn(t, addrs, "--op-timeout", "200ms") // short enough for the jitter to fail attempts
	var stop atomic.Bool
	var workers sync.WaitGroup
	for worker := range 30 {
		c := dial(t, p.Addr)
		workers.Go(func() {
			for n := 0; !stop.Load() && !t.Failed(); n++ {
				key := fmt.Sprintf("job:%d:%d", worker, n)
				reply, err := c.Do("SET", key, key, "NX", "EX", "86400")
				if reply != "+OK" && !strings.HasPrefix(reply, "-UNAVAILABLE NOQUORUM") {
					t.Errorf("SET %s NX: got %s, %v; want OK or NOQUORUM", key, reply, err)
				}
				time.Sleep(rand.N(20 * time.Millisecond))
			}
		})
	}
	jitterRelays(relays, 15*time.Millisecond, 35*time.Millisecond)
	jitterRelays(relays, 0, 60*time.Millisecond)
	stop.Store(true)
	workers.Wait()
	eventually(t, soon, func() error {
		if reply := do(t, p.Addr, "SET", fmt.Sprint("after:", rand.Int()), "1", "NX", "EX", "9"); reply != "+OK" {
			return fmt.Errorf("with fast masters: got %s, want +OK", reply)
		}
		return nil
	})
}

// jitterRelays varies the one-way delay of each relay for two seconds.
func jitterRelays(relays []*harness.Relay, least, most time.Duration) {
	for range 400 {
		for _, r := range relays {
			r.Delay(least + rand.N(most-least))
		}
		time.Sleep(5 * time.Millisecond)
	}
	for _, r := range relays {
		r.Delay(0)
	}
}
