package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	tenMinutes = "600000"
	traceSize  = 16
	// recentLogs matches the trace logs that last only for seconds.
	recentLogs = bookkeepingPrefix + "trace:*[0-9]"

	redeemTwoScript = `if redis.call('GET', KEYS[1]) ~= ARGV[1] or redis.call('GET', KEYS[2]) ~= ARGV[1] then return 0 end
		redis.call('DEL', KEYS[1]) redis.call('DEL', KEYS[2]) return 1`
)

// redemption is a command that deletes some one-time codes.
type redemption struct {
	codes int
	wins  int64 // the sum of the replies, however many clients send it
	// Without a token, only the granting proxy can tell which grant a single copy belongs to.
	namesToken bool
	command    func(keys []string) []string
}

var redemptions = map[string]redemption{
	"script":             {1, 1, true, func(keys []string) []string { return release(keys[0], "code") }},
	"DEL":                {1, 1, false, func(keys []string) []string { return []string{"DEL", keys[0]} }},
	"UNLINK of two keys": {2, 2, false, func(keys []string) []string { return append([]string{"UNLINK"}, keys...) }},
	"DEL of nine keys":   {9, 9, false, func(keys []string) []string { return append([]string{"DEL"}, keys...) }},
	"script of two keys": {2, 1, true, func(keys []string) []string { return []string{"EVAL", redeemTwoScript, "2", keys[0], keys[1], "code"} }},
}

// issue stores the codes through a proxy, and waits until all masters have them.
func (r redemption) issue(t *testing.T, c *harness.Conn, m masters, prefix string) (keys []string) {
	t.Helper()
	for i := range r.codes {
		keys = append(keys, fmt.Sprint(prefix, ":", i))
		expect(t, c, "+OK", acquire(keys[i], "code", tenMinutes)...)
	}
	waitReply(t, m, fmt.Sprint(":", r.codes), append([]string{"EXISTS"}, keys...)...)
	return keys
}

// twoZones are two proxies. Each reaches the master of the other's zone through a link, and both reach the third master.
type twoZones struct {
	masters masters
	proxies [2]*harness.Proxy
	conns   [2]*harness.Conn
	links   []*harness.Relay // to the first and the second master
}

func startTwoZones(t *testing.T) (z twoZones) {
	z.masters = startMasters(t, 3)
	z.links, _ = relayEach(t, z.masters[:2])
	for zone := range z.proxies {
		addrs := z.masters.addrs()
		addrs[1-zone] = z.links[1-zone].Addr()
		z.proxies[zone] = startProxyOn(t, addrs)
		z.conns[zone] = dial(t, z.proxies[zone].Addr)
		awaitVotes(t, z.proxies[zone], 3)
	}
	return z
}

func awaitVotes(t *testing.T, p *harness.Proxy, n int) {
	t.Helper()
	eventually(t, soon, func() error {
		info := do(t, p.Addr, "INFO", "redlock")
		return errorUnless(strings.Count(info, ",votes=1,") == n, info)
	})
}

// race sends a command through both proxies at once, and returns the sum of their replies.
func (z *twoZones) race(t *testing.T, command []string) (sum int64) {
	var replies [2]string
	var errs [2]error
	var wg sync.WaitGroup
	for i, c := range z.conns {
		wg.Go(func() { replies[i], errs[i] = c.Do(command...) })
	}
	wg.Wait()
	for i, reply := range replies {
		n, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
		if err != nil {
			t.Fatalf("%q: got %s, %v", command, reply, errs[i])
		}
		sum += n
	}
	return sum
}

// Each delete reaches the master of its own zone first. If the third master has no copy, they tie.
func TestRacingDeletesHaveOneWinner(t *testing.T) {
	t.Parallel()
	z := startTwoZones(t)
	for _, link := range z.links {
		link.Delay(5 * time.Millisecond)
	}
	for name, r := range redemptions {
		for i := range 8 {
			issuer, bare := i%2, i/2%2 == 1
			keys := r.issue(t, z.conns[issuer], z.masters, fmt.Sprint(name, i))
			if bare {
				do(t, z.masters[2].Addr(), append([]string{"DEL"}, keys...)...)
			}
			if got := z.race(t, r.command(keys)); got != r.wins {
				t.Errorf("%s, with only two copies: %v: the replies add up to %d, want %d", name, bare, got, r.wins)
			}
			expect(t, z.conns[0], ":0", append([]string{"EXISTS"}, keys...)...)
		}
	}
}

func TestCodeIsRedeemedOnceAcrossACut(t *testing.T) {
	t.Parallel()
	z := startTwoZones(t)
	type code struct {
		redemption
		keys []string
	}
	var soonAgain, laterAgain []code
	for name, r := range redemptions {
		for issuer, c := range z.conns {
			soonAgain = append(soonAgain, code{r, r.issue(t, c, z.masters, fmt.Sprint(name, issuer, "soon"))})
			laterAgain = append(laterAgain, code{r, r.issue(t, c, z.masters, fmt.Sprint(name, issuer, "later"))})
		}
	}
	unused := redemptions["script"].issue(t, z.conns[0], z.masters, "unused")
	for zone, p := range z.proxies {
		z.links[1-zone].Close()
		awaitVotes(t, p, 2)
	}
	redeem := func(codes []code) {
		for _, c := range codes {
			expect(t, z.conns[0], fmt.Sprint(":", c.wins), c.command(c.keys)...)
		}
	}
	// The second zone sees one copy, one rival's trace and a silent master, which may leave it undecided.
	redeemAgain := func(codes []code) {
		var replies []func() string
		for _, c := range codes {
			replies = append(replies, sendNow(t, z.proxies[1].Addr, c.command(c.keys)...))
		}
		for i, c := range codes {
			if got := replies[i](); got != ":0" && !strings.Contains(got, "NOQUORUM") {
				t.Errorf("%q in the second zone: got %s, want :0 or an error", c.keys, got)
			}
		}
	}
	redeem(laterAgain)
	waitReply(t, z.masters, "[]", "KEYS", recentLogs)
	redeemAgain(laterAgain)
	redeem(soonAgain)
	redeemAgain(soonAgain)
	expect(t, z.conns[1], ":1", release(unused[0], "code")...)
}

// The release finds one copy, as if a rival had removed another.
func TestLoneReleaseOfABareGrantBesideADeadMaster(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	proxies := []*harness.Proxy{startReady(t, binary, m), startReady(t, binary, m)}
	granting := dial(t, proxies[0].Addr)
	var keys []string
	var releases []func()
	for name, r := range redemptions {
		for i, p := range proxies {
			if p != proxies[0] && !r.namesToken {
				continue
			}
			own, c := r.issue(t, granting, m, fmt.Sprint(name, i)), dial(t, p.Addr)
			keys = append(keys, own...)
			releases = append(releases, func() { expect(t, c, fmt.Sprint(":", r.wins), r.command(own)...) })
		}
	}
	killAndAwait(t, m[2], proxies...)
	do(t, m[1].Addr(), append([]string{"DEL"}, keys...)...)
	for _, release := range releases {
		release()
	}
	m[:2].waitEmpty(t, soon)
}

// killAndAwait kills one of three masters, and waits until the proxies have tried it in vain.
func killAndAwait(t *testing.T, r *harness.Redis, proxies ...*harness.Proxy) {
	t.Helper()
	r.Kill()
	for _, p := range proxies {
		awaitVotes(t, p, 2)
		expect(t, dial(t, p.Addr), "$-1", "GET", "absent")
	}
}

// lastingTraces returns the number of traces in a master's logs "brief" or "long", and the longest of their TTLs.
func lastingTraces(t *testing.T, r *harness.Redis, log string) (n int, ttl time.Duration) {
	t.Helper()
	const script = `local size, ttl = 0, 0
		for _, key in ipairs(redis.call('KEYS', ARGV[1])) do
			size, ttl = size + redis.call('STRLEN', key), math.max(ttl, redis.call('PTTL', key))
		end return {size, ttl}`
	var size, millis int
	reply := do(t, r.Addr(), "EVAL", script, "0", bookkeepingPrefix+"trace:*:"+log)
	if _, err := fmt.Sscanf(reply, "[:%d :%d]", &size, &millis); err != nil {
		t.Fatalf("%s: %v", reply, err)
	}
	return size / traceSize, time.Duration(millis) * time.Millisecond
}

func TestLifetimeOfTracesInAnOutage(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	own, other := startReady(t, binary, m), startReady(t, binary, m)
	locks := []struct {
		ttl, extendedTo string
		via             *harness.Proxy
		log             string
	}{
		{"30000", "", own, "brief"}, {tenMinutes, "", own, "long"},
		{"30000", "40000", own, "brief"}, {"30000", tenMinutes, own, "long"},
		{"30000", "", other, "brief"}, {tenMinutes, "", other, "long"},
	}
	c := dial(t, own.Addr)
	for i, l := range locks {
		expect(t, c, "+OK", acquire(fmt.Sprint(i), "mine", l.ttl)...)
		if l.extendedTo != "" {
			expect(t, c, ":1", extend(fmt.Sprint(i), "mine", l.extendedTo)...)
		}
		waitReply(t, m, ":1", "EXISTS", fmt.Sprint(i))
	}
	killAndAwait(t, m[2], own, other)

	// The dead master cannot have these. The counts below show that they have left no lasting trace.
	for _, ttl := range []string{"30000", tenMinutes} {
		expect(t, c, "+OK", acquire("new", "mine", ttl)...)
		expect(t, c, ":1", release("new", "mine")...)
	}
	want := map[string]int{}
	for i, l := range locks {
		expect(t, dial(t, l.via.Addr), ":1", release(fmt.Sprint(i), "mine")...)
		want[l.log]++
		for _, r := range m[:2] {
			awaitLastingTraces(t, r, want, fmt.Sprintf("after the release of lock %d", i))
		}
	}
}

// awaitLastingTraces waits until a master has so many traces in each of its lasting logs.
func awaitLastingTraces(t *testing.T, r *harness.Redis, want map[string]int, when string) {
	t.Helper()
	for log, lifetime := range map[string]time.Duration{"brief": time.Minute, "long": time.Hour} {
		eventually(t, soon, func() error {
			n, ttl := lastingTraces(t, r, log)
			hasLifetime := n == 0 || lifetime/2 < ttl && ttl <= lifetime+time.Millisecond
			return errorUnless(n == want[log] && hasLifetime, fmt.Sprintf("%s: got %d %s traces for %v, want %d for %v", when, n, log, ttl, want[log], lifetime))
		})
	}
}

// A new proxy bootstraps only on empty masters, and a lasting trace would keep it waiting.
func TestReleaseLeavesNoTraceOnEmptiedMasters(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startReady(t, binary, m)
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("lost", "mine", tenMinutes)...)
	killAndAwait(t, m[2], p)
	restartAll(t, m[:2])
	waitStanding(t, p.Addr, m[0], "lost their membership records")
	waitStanding(t, p.Addr, m[1], "lost their membership records")
	expectPart(t, on(t, c, release("lost", "mine")...), "NOQUORUM")
	for _, r := range m[:2] {
		expect(t, dial(t, r.Addr()), "[]", "KEYS", bookkeepingPrefix+"trace:*")
	}
}

// leaveLastingTrace releases a lock while the last master is dead.
func leaveLastingTrace(t *testing.T, p *harness.Proxy, m masters) {
	t.Helper()
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("released", "mine", tenMinutes)...)
	waitReply(t, m, ":1", "EXISTS", "released")
	killAndAwait(t, m[2], p)
	expect(t, c, ":1", release("released", "mine")...)
	awaitLastingTraces(t, m[0], map[string]int{"long": 1}, "after the release")
}

func TestTracesAreNotShownAsKeys(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startReady(t, binary, m, "--allow-flush")
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("held", "mine", tenMinutes)...)
	leaveLastingTrace(t, p, m)
	awaitTextInReply(t, p.Addr, "db0:keys=1,", "INFO", "keyspace")
	expect(t, c, `["held"]`, "KEYS", "*")
	expect(t, c, `"held"`, "RANDOMKEY")

	expect(t, c, "+OK", "FLUSHALL")
	awaitReplyWith(t, c, `"# Keyspace\r\n"`, "INFO", "keyspace")
	expect(t, c, ":0", "DBSIZE")
	expect(t, c, `["0" []]`, "SCAN", "0", "COUNT", "1000")
	expect(t, c, "$-1", "RANDOMKEY")
	if locks := on(t, c, "REDLOCK", "LOCKS"); strings.Contains(locks, "trace") {
		t.Errorf("REDLOCK LOCKS: %s", locks)
	}
	if n, _ := lastingTraces(t, m[0], "long"); n == 0 {
		t.Error("FLUSHALL has removed the traces")
	}
}

func TestExpiredTracesAreNotReportedAsExpiredKeys(t *testing.T) {
	tier.Set(t, tier.Timing) // a proxy must inspect the masters in every period of three seconds
	m := startMasters(t, 3)
	p := startReady(t, binary, m)
	expiredAt := func(addr string) int {
		n, err := strconv.Atoi(submatch(`expired_keys:(\d+)`, do(t, addr, "INFO", "stats")))
		noError(t, err)
		return n
	}
	c := dial(t, p.Addr)
	for _, db := range []string{"0", "3"} {
		expect(t, c, "+OK", "SELECT", db)
		for range 3000 {
			expect(t, c, "+OK", acquire("hot", "mine", lockTTL)...)
			expect(t, c, ":1", release("hot", "mine")...)
		}
	}
	eventually(t, soon, func() error {
		return errorUnless(!strings.Contains(on(t, dialDB(t, m[0], 3), "KEYS", recentLogs), "trace"), "traces are left")
	})
	expect(t, c, "+OK", acquire("last", "mine", lockTTL)...)
	awaitTextInReply(t, p.Addr, "db3:keys=1,", "INFO", "keyspace")
	if got, traces := expiredAt(p.Addr), expiredAt(m[0].Addr()); traces < 90 || got > traces/10 {
		t.Errorf("got %d expired keys for %d expired traces, want nearly none for at least 90", got, traces)
	}
}
