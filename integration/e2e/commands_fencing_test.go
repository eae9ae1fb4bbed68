package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestFencingTokenFollowsTheGrant(t *testing.T) {
	t.Parallel()
	checkFencingOn(t, fencingServer{"default server", "", "redis_version:"})
}

func TestFencingTokenFollowsTheGrantOnOtherServers(t *testing.T) {
	tier.Set(t, tier.Variants)
	checkFencingOn(t,
		fencingServer{"Redis 8", "TEST_REDIS8_SERVER", "redis_version:8."},
		fencingServer{"Valkey 9", "TEST_VALKEY9_SERVER", "valkey_version:9."})
}

// fencingServer names a server program by its environment variable, which is empty for the default.
type fencingServer struct{ name, variable, version string }

func checkFencingOn(t *testing.T, servers ...fencingServer) {
	for _, server := range servers {
		for mode, flags := range map[string][]string{"grant IDs": nil, "unique tokens": {"--unique-tokens", "*"}} {
			t.Run(server.name+"/"+mode, func(t *testing.T) {
				if server.variable != "" {
					useServerFrom(t, server.variable)
				}
				m := startMasters(t, 3)
				if info := do(t, m[0].Addr(), "INFO", "server"); !strings.Contains(info, server.version) {
					t.Fatalf("want %s in %s", server.version, info)
				}
				a, b := dial(t, startProxy(t, m, flags...).Addr), dial(t, startProxy(t, m, flags...).Addr)
				// Servers choose a string's encoding by its content and by the length of key and value.
				for _, n := range []int{1, 16, 22, 36, 200} {
					l := fencedLock{t, m, [2]*harness.Conn{a, b}, strings.Repeat("k", n), strings.Repeat("7", n)}
					l.checkGrants()
				}
			})
		}
	}
}

// fencedLock is a lock that is taken repeatedly with one token through two proxies.
type fencedLock struct {
	t          *testing.T
	masters    masters
	proxies    [2]*harness.Conn
	key, token string
}

func (l *fencedLock) checkGrants() {
	var last int64
	for i, end := range [][]string{
		{"EVAL", releaseScript, "1", l.key, l.token}, {"DEL", l.key}, {"PEXPIRE", l.key, "100"}, {"DEL", l.key},
	} {
		c := l.proxies[i%2]
		fence := []string{"REDLOCK", "LOCK", l.key, l.token, "60000"}
		if i > 0 {
			expect(l.t, c, "+OK", "SET", l.key, l.token, "NX", "PX", "60000")
			fence = []string{"REDLOCK", "FENCE", l.key, l.token}
		}
		l.checkLarger(on(l.t, c, fence...), &last)
		l.awaitMasters(strconv.Quote(l.token))
		l.checkExtends(last)
		on(l.t, l.proxies[0], end...)
		l.awaitMasters("$-1")
	}
}

func (l *fencedLock) checkLarger(reply string, last *int64) {
	n, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
	if err != nil || n <= *last {
		l.t.Fatalf("%d-byte token: a new grant got fencing token %s, want more than %d", len(l.token), reply, *last)
	}
	*last = n
}

func (l *fencedLock) checkExtends(want int64) {
	for i, extend := range [][]string{
		{"EVAL", extendScript, "1", l.key, l.token, "70000"},
		{"EVAL", extendScript, "1", l.key, l.token, "80000"},
		{"SET", l.key, l.token, "IFEQ", l.token, "PX", "90000"},
		{"PEXPIRE", l.key, "100000"},
		{"PEXPIRE", l.key, "60000"},
	} {
		if reply := on(l.t, l.proxies[i%2], extend...); reply != ":1" && reply != "+OK" {
			l.t.Fatalf("%q: got %s", extend, reply)
		}
		for _, c := range l.proxies {
			expect(l.t, c, fmt.Sprint(":", want), "REDLOCK", "FENCE", l.key, l.token)
		}
	}
}

// awaitMasters waits until GET gives this reply on every master.
func (l *fencedLock) awaitMasters(want string) {
	eventually(l.t, soon, func() error {
		for _, addr := range l.masters.addrs() {
			if got := do(l.t, addr, "GET", l.key); got != want {
				return fmt.Errorf("master %s holds %s, want %s", addr, got, want)
			}
		}
		return nil
	})
}

// One master still has the last holder's copy, as when a waiter overtakes a release. Another
// stalls between the first round and the fencing token, for longer than a round.
func TestFencingTokenOutlastsAStall(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before the command does
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m)
	c, other := dial(t, startProxyOn(t, addrs).Addr), dial(t, startProxy(t, m).Addr)
	do(t, m[2].Addr(), "SET", "job", "last", "PX", "60000")
	for _, r := range relays {
		r.Delay(100 * time.Millisecond)
	}
	for i := range 8 { // the proxy learns the latency, or it would renew the grant before it asks for the token
		expect(t, c, "+OK", acquire(lockName(i), "mine", lockTTL)...)
	}
	duringStall := func(args ...string) string {
		if c.Queue(args...); c.Flush() != nil {
			t.Fatal("cannot send the command")
		}
		time.Sleep(200 * time.Millisecond)
		m[1].Freeze()
		time.Sleep(1600 * time.Millisecond)
		m[1].Thaw()
		return nextReply(t, c)
	}
	token := duringStall("REDLOCK", "LOCK", "job", "mine", "60000", "WAIT", "10000")
	if !strings.HasPrefix(token, ":") {
		t.Fatalf("got %s, want a fencing token", token)
	}
	if got := duringStall("REDLOCK", "FENCE", "job", "mine"); got != token {
		t.Errorf("got %s, want %s", got, token)
	}
	expect(t, other, token, "REDLOCK", "FENCE", "job", "mine")
}

// A master forgets the last token of a lock that has been idle for an hour.
func TestFencingTokensIncreaseAfterAClockCorrection(t *testing.T) {
	tier.Set(t, tier.Variants)
	useServerFrom(t, "TEST_REDIS8_SERVER")
	clocks := newClocks(t, 3)
	m := startMastersWithClocks(t, clocks...)
	last := map[string]int64{"plain": 0, "consensus": 0}
	for _, step := range []time.Duration{24 * time.Hour, -24 * time.Hour, 62 * time.Minute} {
		for _, clock := range clocks {
			clock.Step(step)
		}
		p := startProxy(t, m, "--consensus-keys", "consensus")
		for key, before := range last {
			reply := do(t, p.Addr, "REDLOCK", "LOCK", key, "token", "10000")
			token, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
			if err != nil || token <= before {
				t.Fatalf("%s, after a step of %v: got %s, want a token above %d", key, step, reply, before)
			}
			last[key] = token
			expect(t, dial(t, p.Addr), ":1", release(key, "token")...)
		}
		p.Kill()
	}
}
