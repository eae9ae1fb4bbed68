package e2e

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// besideEachPeer runs a test with each kind of second proxy.
func besideEachPeer(t *testing.T, test func(t *testing.T, s *slowSite, peer *harness.Proxy)) {
	for _, peer := range []struct {
		name, program string
		flags         []string
	}{
		{"default", binary, nil},
		{"last release", releasedBinary(t, harness.LastRelease), nil},
		{"shorter timeout", binary, []string{"--op-timeout", "200ms"}},
		{"longer timeout", binary, []string{"--op-timeout", "2s"}},
	} {
		t.Run(peer.name, func(t *testing.T) {
			s := startSlowSite(t)
			test(t, s, s.addProxy(t, peer.program, peer.flags...))
		})
	}
}

// The masters apply each write before the stall, and the client gets its reply after it.
func TestDelayedGrantExcludesForItsWholeTTL(t *testing.T) {
	t.Parallel()
	s := startSlowSite(t)
	checkDelayedGrant(t, s, s.addProxy(t, binary))
}

func TestDelayedGrantExcludesEveryKindOfPeer(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	besideEachPeer(t, checkDelayedGrant)
}

func checkDelayedGrant(t *testing.T, s *slowSite, peer *harness.Proxy) {
	const ttl = 2 * time.Second
	clients := s.prepare(t, "delayed", ttl, "acquire", "extend", "acquire-get", "acquire-acquire", "extend-get",
		"watch-pexpire", "watch-set", "hash-acquire", "hash-reenter", "fenced")
	earliestEnd := time.Now().Add(shortStall + ttl)
	proxyStalls(shortStall).around(t, s, func() { clients.send(t) })
	clients.check(t)
	rival := dial(t, peer.Addr)
	eventually(t, soon, func() error {
		clients = slices.DeleteFunc(clients, func(c *kindClient) bool {
			granted := on(t, rival, acquire(c.key, "rival", millisOf(ttl))...) == "+OK"
			if early := time.Until(earliestEnd); granted && early > clockSlop {
				t.Errorf("%s was granted again %v early", c.key, early)
			}
			return granted
		})
		return errorUnless(len(clients) == 0, "some locks have not expired")
	})
}

// lapsingLock is never released, so its grants must be at least one TTL apart.
type lapsingLock struct {
	hash bool
	ttl  time.Duration

	mu     sync.Mutex
	grants []time.Time // when the kernel received each reply
}

func (l *lapsingLock) key() string { return fmt.Sprintf("hash=%t,ttl=%v", l.hash, l.ttl) }

// contender returns a function that tries to acquire the lock once.
func (l *lapsingLock) contender(t *testing.T, addr string) func(token string) error {
	arrivals, err := harness.DialArrival(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = arrivals.Close() })
	c := harness.NewConn(arrivals)
	return func(token string) error {
		take := takeAs(l.hash, l.key(), token, l.ttl)
		got, err := c.Do(take.args...)
		if got == take.want {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.grants = append(l.grants, arrivals.Arrived())
		}
		return err
	}
}

func (l *lapsingLock) check(t *testing.T) {
	if len(l.grants) < 3 {
		t.Errorf("%s: got %d grants, want at least 3", l.key(), len(l.grants))
	}
	slices.SortFunc(l.grants, time.Time.Compare)
	for i := 1; i < len(l.grants); i++ {
		if gap := l.grants[i].Sub(l.grants[i-1]); gap < l.ttl-clockSlop {
			t.Errorf("%s: two grants were %v apart", l.key(), gap)
		}
	}
}

func TestOneHolderWhileSlow(t *testing.T) {
	tier.Set(t, tier.Timing) // compares the arrival times of replies
	besideEachPeer(t, checkGrantsWhileSlow)
}

func checkGrantsWhileSlow(t *testing.T, s *slowSite, peer *harness.Proxy) {
	const short, long = 100 * time.Millisecond, 400 * time.Millisecond
	locks := []*lapsingLock{{ttl: short}, {ttl: long}, {hash: true, ttl: short}, {hash: true, ttl: long}}
	var contenders []func(string) error
	for _, l := range locks {
		for _, p := range []*harness.Proxy{s.proxy, peer, s.proxy, peer} {
			contenders = append(contenders, l.contender(t, p.Addr))
		}
	}
	repeatDuring(t, len(contenders), func(client, round int) error {
		time.Sleep(time.Duration((client*7+round*13)%40) * time.Millisecond)
		return contenders[client](fmt.Sprint(client, ":", round))
	}, func() {
		for _, slow := range []slowdown{mastersStall(2, shortStall), fsyncTakes(60 * time.Millisecond), mastersStall(3, longestStall), jitterUpTo(100 * time.Millisecond)} {
			t.Run(slow.name, func(t *testing.T) {
				slow.around(t, s, func() {})
				time.Sleep(2 * time.Second)
			})
		}
	})
	for _, l := range locks {
		l.check(t)
	}
}
