package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// startConsensusPair starts two proxies that store every string lock in the register.
func startConsensusPair(t *testing.T, m masters, flags ...string) (a, b *harness.Proxy) {
	t.Helper()
	flags = append(harness.ConsensusFlags(), flags...)
	return startReady(t, binary, m, flags...), startReady(t, binary, m, flags...)
}

// The types with which a master stores a string lock that has no hash tag.
const storedByRedlock, storedInRegister = "+string", "+hash"

func awaitStoredAs(t *testing.T, m masters, key, want string) {
	t.Helper()
	eventually(t, soon, func() error {
		n := 0
		for _, r := range m {
			if do(t, r.Addr(), "TYPE", key) == want {
				n++
			}
		}
		return errorUnless(n > len(m)/2, fmt.Sprintf("%d masters store %s as %s", n, key, want))
	})
}

// awaitParts waits until a text contains all the parts.
func awaitParts(t *testing.T, read func() string, parts ...string) {
	t.Helper()
	eventually(t, soon, func() error {
		text := read()
		for _, part := range parts {
			if !strings.Contains(text, part) {
				return fmt.Errorf("want %q in:\n%s", part, text)
			}
		}
		return nil
	})
}

func awaitPageParts(t *testing.T, p *harness.Proxy, path string, parts ...string) {
	t.Helper()
	awaitParts(t, func() string {
		_, page, err := p.Get(path)
		if err != nil {
			t.Fatal(err)
		}
		return page
	}, parts...)
}

func positiveReply(t *testing.T, reply string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
	if err != nil || n <= 0 {
		t.Fatalf("got %s, want a positive integer", reply)
	}
	return n
}

func TestConsensusKeysFenceQueueAndRenew(t *testing.T) {
	t.Parallel()
	fenceQueueAndRenew(t)
}

func TestConsensusKeysOnRedis8(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	t.Run("commands", fenceQueueAndRenew)
	t.Run("failed zone", surviveFailedZone)
}

func fenceQueueAndRenew(t *testing.T) {
	m := startMasters(t, 3)
	a, b := startConsensusPair(t, m)
	viaA, viaB := dial(t, a.Addr), dial(t, b.Addr)
	first := on(t, viaA, "REDLOCK", "LOCK", "leader", "first", lockTTL)
	awaitStoredAs(t, m, "leader", storedInRegister)
	expect(t, viaB, "$-1", "REDLOCK", "LOCK", "leader", "rival", lockTTL)
	expect(t, viaB, "+AGAIN", "REDLOCK", "KEEP", "leader", "first", "600000", "WAIT", "1")
	if ttl := positiveReply(t, on(t, viaA, "PTTL", "leader")); ttl <= positiveReply(t, lockTTL) {
		t.Errorf("got a TTL of %d ms after KEEP, want more than %s", ttl, lockTTL)
	}
	expect(t, viaB, first, "REDLOCK", "FENCE", "leader", "first")

	waiter := sendNow(t, b.Addr, "REDLOCK", "LOCK", "leader", "second", lockTTL, "WAIT", "600000")
	awaitPageParts(t, b, "/metrics", "_queue_length 1\n")
	m[0].Kill()
	expect(t, viaA, ":1", release("leader", "first")...)
	second := waiter()
	if positiveReply(t, second) <= positiveReply(t, first) {
		t.Errorf("got fencing token %s after %s", second, first)
	}
	expect(t, viaA, second, "REDLOCK", "FENCE", "leader", "second")
	expect(t, viaA, "$-1", "REDLOCK", "FENCE", "leader", "first")
	expect(t, viaA, ":1", release("leader", "second")...)
}

func TestConsensusKeysSurviveAFailedZone(t *testing.T) {
	t.Parallel()
	surviveFailedZone(t)
}

// surviveFailedZone leaves one master that has seen a proxy's last writes, and one that has not.
func surviveFailedZone(t *testing.T) {
	m := startMasters(t, 3)
	survivor := startReady(t, binary, m, harness.ConsensusFlags()...)
	relays, addrs := relayed(t, m)
	failing := startProxyOn(t, addrs, harness.ConsensusFlags()...)
	awaitReplyParts(t, failing, "REDLOCK STATUS", "3 of 3 masters vote")
	c := dial(t, failing.Addr)
	expect(t, c, "+OK", acquire("released", "mine", lockTTL)...)
	relays[2].Close()
	expect(t, c, ":1", release("released", "mine")...)
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	failing.Kill()
	m[0].Kill()

	c = dial(t, survivor.Addr)
	expect(t, c, `"mine"`, "GET", "held")
	expect(t, c, "$-1", acquire("held", "rival", lockTTL)...)
	expect(t, c, ":1", extend("held", "mine", lockTTL)...)
	expect(t, c, ":1", release("held", "mine")...)
	for _, key := range []string{"held", "released"} {
		expect(t, c, "+OK", acquire(key, "rival", lockTTL)...)
	}
}

// holdOnFullMasters acquires the consensus key "held" with the token "mine", and then leaves the masters
// no memory. It returns another proxy than the granting one.
func holdOnFullMasters(t *testing.T) *harness.Proxy {
	t.Helper()
	m := startMasters(t, 3)
	a, b := startConsensusPair(t, m)
	expect(t, dial(t, a.Addr), "+OK", acquire("held", "mine", lockTTL)...)
	for _, r := range m {
		do(t, r.Addr(), "CONFIG", "SET", "maxmemory", "1")
	}
	return b
}

func TestConsensusKeysStayUsableOnFullMasters(t *testing.T) {
	t.Parallel()
	b := holdOnFullMasters(t)
	awaitReplyParts(t, b, "REDLOCK STATUS", "Held locks can be extended and released.")
	c := dial(t, b.Addr)
	expect(t, c, ":1", extend("held", "mine", lockTTL)...)
	expect(t, c, ":1", release("held", "mine")...)
	expect(t, c, ":0", release("absent", "mine")...)
}

// The dashboard and the alerts use the metrics that this test reads.
func TestConsensusKeysAppearInDiagnostics(t *testing.T) {
	t.Parallel()
	a, b := startConsensusPair(t, startMasters(t, 3), "--metrics-keys", "job:*", "--log-locks", "job:*")
	holder, rival := dial(t, a.Addr), dial(t, b.Addr)
	expect(t, holder, "+OK", "CLIENT", "SETNAME", "worker-1")
	expect(t, holder, "+OK", acquire("job:held", "mine", lockTTL)...)
	expect(t, holder, ":1", extend("job:held", "mine", lockTTL)...)
	expect(t, rival, "$-1", acquire("job:held", "rival", lockTTL)...)
	awaitReplyParts(t, b, "REDLOCK LOCKS", "job:held", "worker-1")
	awaitPageParts(t, b, "/", "job:held", "worker-1")
	awaitReplyParts(t, a, "REDLOCK CONTENDED", "job:held")
	expect(t, holder, ":1", release("job:held", "mine")...)
	expect(t, rival, ":0", "DBSIZE")
	awaitPageParts(t, a, "/metrics", `_key_hold_seconds_count{pattern="job:*"} 1`,
		`{kind="acquire",result="applied"} 1`, `{kind="extend",result="applied"} 1`, `{kind="release",result="applied"} 1`)
	awaitPageParts(t, b, "/metrics", `_key_denials_total{pattern="job:*"} 1`, `{kind="acquire",result="held"} 1`)
	awaitReplyParts(t, b, "INFO redlock", "op_acquire:", "held=1")
	waitLog(t, a, `msg="lock taken" key=job:held`)

	expect(t, holder, "+OK", acquire("job:late", "mine", "1000")...)
	awaitReplyParts(t, b, "SET job:late rival NX PX "+lockTTL, "+OK")
	expect(t, holder, ":0", release("job:late", "mine")...)
	awaitReplyParts(t, b, "REDLOCK OVERRUNS", "job:late", "worker-1", "another client holds it")
	awaitPageParts(t, a, "/metrics", `_overruns_total{result="taken"} 1`)
	for _, p := range []*harness.Proxy{a, b} {
		awaitReplyParts(t, p, "REDLOCK STATUS", "Nothing to do.")
	}
}

func TestProxyWithoutConsensusKeysIsAFinding(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	with, without := startReady(t, binary, m, "--consensus-keys", "leader:*"), startReady(t, binary, m)
	c := dial(t, with.Addr)
	expect(t, c, "+OK", acquire("job", "mine", lockTTL)...)
	awaitStoredAs(t, m, "job", storedByRedlock)
	expect(t, c, `"mine"`, "GETDEL", "job")
	awaitReplyParts(t, with, "REDLOCK STATUS", "Nothing to do.")

	expect(t, dial(t, without.Addr), "+OK", acquire("leader:1", "mine", lockTTL)...)
	expect(t, c, "$-1", acquire("leader:1", "rival", lockTTL)...)
	awaitFinding(t, with, wantedFinding{"consensus_keys", "warning", "a lock that matches --consensus-keys", "Give every proxy"})
	expect(t, dial(t, without.Addr), ":1", release("leader:1", "mine")...)
}
