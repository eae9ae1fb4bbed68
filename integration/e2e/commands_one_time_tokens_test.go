package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// In these pipelines "@" is the token's key, and "$name" one of tokenScripts.
var (
	tokenIssues = []string{
		"SET @ v EX 600", "SETEX @ 600 v", "PSETEX @ 600000 v", "SET @ v", "MSET @ v", "EVAL $issue 1 @",
		"MULTI; SET @ v; EXPIRE @ 600; EXEC", "MULTI; SETEX @ 600 v; SETEX @:owner 600 me; EXEC",
	}
	tokenClaims = []string{
		"DEL @", "UNLINK @", "DELEX @ IFEQ v", "DELIFEQ @ v", "GETDEL @", "PEXPIRE @ 0", "DEL @ @:none",
		"EVAL $release 1 @ v", "EVAL $take 1 @", "EVAL $unlessRevoked 2 @ @:revoked",
		"MULTI; GET @; DEL @; EXEC", "MULTI; DEL @; DEL @:none; EXEC", "WATCH @; GET @; MULTI; DEL @; EXEC",
	}
	tokenScripts = map[string]string{
		"$issue":         `return redis.call('SET', KEYS[1], 'v', 'EX', 600)`,
		"$release":       releaseScript,
		"$take":          `local v = redis.call('GET', KEYS[1]) if v then redis.call('DEL', KEYS[1]) end return v`,
		"$unlessRevoked": `if redis.call('EXISTS', KEYS[2]) == 1 then return 0 end return redis.call('DEL', KEYS[1])`,
		"$lockBoth": `if redis.call('EXISTS', KEYS[1], KEYS[2]) > 0 then return 0 end
			for _, k in ipairs(KEYS) do redis.call('SET', k, 'v', 'EX', 600) end return 1`,
	}
	winningReplies = []string{":1", `"v"`, `["v" :1]`, "[:1]", "[:1 :0]"}
)

// onToken sends a pipeline and returns its last reply. Any goroutine may call it.
func onToken(t *testing.T, c *harness.Conn, pipeline, key string) (reply string) {
	commands := strings.Split(pipeline, ";")
	for _, command := range commands {
		args := strings.Fields(strings.ReplaceAll(command, "@", key))
		if args[0] == "EVAL" {
			args[1] = tokenScripts[args[1]]
		}
		c.Queue(args...)
	}
	err := c.Flush()
	for i := 0; i < len(commands) && err == nil && !strings.HasPrefix(reply, "-"); i++ {
		reply, err = c.Read()
	}
	if err != nil || strings.HasPrefix(reply, "-") {
		t.Errorf("%s on %s: got %s, %v", pipeline, key, reply, err)
	}
	return reply
}

// dialZones connects to three proxies, each next to one master and farther from the others.
func dialZones(t *testing.T, m masters, step time.Duration) (conns []*harness.Conn) {
	for zone := range m {
		relays, addrs := relayEach(t, m)
		conns = append(conns, dial(t, startProxyOn(t, addrs).Addr))
		for i, r := range relays {
			r.Delay(time.Duration((i+len(m)-zone)%len(m)) * step)
		}
	}
	return conns
}

// raceForTokens runs n races with one client per connection. In every third, their commands differ.
func raceForTokens(t *testing.T, conns []*harness.Conn, prefix string, n int) {
	for i := 0; i < n && !t.Failed(); i++ {
		key, issue := fmt.Sprint(prefix, i), tokenIssues[i%len(tokenIssues)]
		if i%5 == 0 {
			key = "{tag}" + key
		}
		onToken(t, conns[i/3%len(conns)], issue, key)
		claims, replies := make([]string, len(conns)), make([]string, len(conns))
		var wg sync.WaitGroup
		for k, c := range conns {
			claims[k] = tokenClaims[(i+k*(i%3/2))%len(tokenClaims)]
			wg.Go(func() { replies[k] = onToken(t, c, claims[k], key) })
		}
		wg.Wait()
		wins := slices.DeleteFunc(slices.Clone(replies), func(r string) bool { return !slices.Contains(winningReplies, r) })
		if len(wins) != 1 {
			t.Errorf("%s after %q: %q got %q, want one winner", key, issue, claims, replies)
		}
	}
}

func TestTokenHasOneWinner(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	conns := dialZones(t, m, time.Millisecond)
	raceForTokens(t, conns, "healthy:", len(tokenIssues)*len(tokenClaims))
	m[2].Kill()
	raceForTokens(t, conns, "degraded:", 2*len(tokenClaims))
}

func TestTokenHasOneWinnerOnSlowMasters(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	raceForTokens(t, dialZones(t, startMasters(t, 3), 50*time.Millisecond), "slow:", len(tokenClaims))
}

func TestOnlyClaimsThroughAnotherProxyUseTheRegister(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	own, other := startReady(t, binary, m), startReady(t, binary, m)
	for i, tt := range []struct {
		create, remove string
		via            *harness.Proxy
		register       bool
	}{
		{"SET @ v NX EX 600", "DEL @", other, false},
		{"SETNX @ v", "EVAL $release 1 @ v", other, false},
		{"MULTI; SETNX @ v; EXPIRE @ 600; EXEC", "DEL @", other, false},
		{"MULTI; SET @ v NX EX 600; SETEX @:owner 600 me; EXEC", "DEL @", other, false},
		{"WATCH @; MULTI; SETEX @ 600 v; EXEC", "DEL @", other, true}, // the mark has moved it there
		{"WATCH @; MULTI; SETEX @ 600 v; SETEX @:owner 600 me; EXEC", "DEL @", other, true},
		{"EVAL $lockBoth 2 @ @:b", "DEL @", other, false},
		{"SET @ v EX 600", "DEL @", own, false},
		{"SET @ v EX 600", "DEL @", other, true},
		{"SET @ v EX 600", "DEL @ 2 3 4 5 6 7 8", other, true},
		{"SET @ v EX 600", "DEL @ 2 3 4 5 6 7 8 9", other, false},
	} {
		key := fmt.Sprint("k", i)
		onToken(t, dial(t, own.Addr), tt.create, key)
		reply := onToken(t, dial(t, tt.via.Addr), tt.remove, key)
		if frozen := isFrozen(t, m[0], key) || isFrozen(t, m[1], key); reply != ":1" || frozen != tt.register {
			t.Errorf("%q after %q: got %s, in the register: %v; want :1, %v", tt.remove, tt.create, reply, frozen, tt.register)
		}
	}
}

func TestTokensBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m := startMasters(t, 3)
	conns := []*harness.Conn{
		dial(t, startReady(t, releasedBinary(t, harness.LastRelease), m).Addr), dial(t, startReady(t, binary, m).Addr),
	}
	for i, claim := range tokenClaims {
		for k := range 4 {
			key, issuer, first := fmt.Sprint("k", i, ":", k), k/2, k%2
			onToken(t, conns[issuer], "SET @ v EX 600", key)
			won, lost := onToken(t, conns[first], claim, key), onToken(t, conns[1-first], claim, key)
			if !slices.Contains(winningReplies, won) || slices.Contains(winningReplies, lost) {
				t.Errorf("%q on %s: got %s and then %s, want only the first to win", claim, key, won, lost)
			}
		}
	}
}

func TestBurstOfClaimsThroughAnotherProxy(t *testing.T) {
	tier.Set(t, tier.Timing) // rounds must finish within the op timeout
	const n = 10000
	for _, prefix := range []string{"", "{tag}"} {
		for _, connections := range []int{1, 2500} {
			t.Run(fmt.Sprint(prefix, "key on ", connections), func(t *testing.T) {
				m := startMasters(t, 3)
				burstOf(t, startProxy(t, m), prefix, "SET @ v EX 600 -> +OK", n, 1, nil)
				burstOf(t, startProxy(t, m), prefix, "DEL @ -> :1", n, connections, nil)
			})
		}
	}
}

// The outage lasts longer than a note that was shortened after the claim.
func TestClaimedTokenStaysClaimedAfterALongOutage(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m, keys := startMasters(t, 3), []string{"token", "{tag}token"}
	issuer, p := startReady(t, binary, m), startReady(t, binary, m)
	everywhere := func(want string) func() error {
		return func() error {
			for _, r := range m {
				if got := do(t, r.Addr(), "EXISTS", keys[0], keys[1]); got != want {
					return fmt.Errorf("%s has %s of the keys, want %s", r.Addr(), got, want)
				}
			}
			return nil
		}
	}
	for _, key := range keys {
		expect(t, dial(t, issuer.Addr), "+OK", "SET", key, "v", "EX", "3600")
	}
	eventually(t, soon, everywhere(":2"))
	m[0].Freeze()
	time.Sleep(5 * time.Second) // until the proxies send it nothing
	expect(t, dial(t, p.Addr), `"v"`, "GETDEL", keys[0])
	expect(t, dial(t, p.Addr), ":1", "DEL", keys[1])
	time.Sleep(time.Minute)
	if err := m[1].Restart(); err != nil {
		t.Fatal(err)
	}
	m[0].Thaw()
	for _, r := range m {
		waitVoting(t, p, r)
	}
	for _, key := range keys {
		expect(t, dial(t, p.Addr), "$-1", "GETDEL", key)
	}
	eventually(t, 3*time.Minute, everywhere(":0"))
}

func TestFullMastersLetTokensBeDeleted(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	own, other := dial(t, startReady(t, binary, m).Addr), dial(t, startReady(t, binary, m).Addr)
	claims := map[string]string{}
	for i, claim := range tokenClaims {
		for _, format := range []string{"token%d", "{tag%d}token"} {
			key := fmt.Sprintf(format, i)
			if key[0] != '{' && strings.Contains(claim, "@:") && !strings.HasPrefix(claim, "DEL") {
				continue // a transaction needs a new record for its absent group
			}
			claims[key] = claim
			onToken(t, own, "SET @ v EX 600", key)
		}
	}
	for _, r := range m {
		do(t, r.Addr(), "CONFIG", "SET", "maxmemory", "1")
	}
	for key, claim := range claims {
		if reply := onToken(t, other, claim, key); !slices.Contains(winningReplies, reply) {
			t.Errorf("%s on %s: got %s, want a win", claim, key, reply)
		}
	}
	if reply := on(t, other, "HSET", "{new}hash", "field", "1"); !strings.Contains(reply, "OOM") {
		t.Errorf("a new key: got %s, want OOM", reply)
	}
}
