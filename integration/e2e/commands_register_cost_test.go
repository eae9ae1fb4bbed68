package e2e

import (
	"fmt"
	"html"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// withPeer runs a test on a proxy of this build, beside another and beside the last release.
func withPeer(t *testing.T, test func(t *testing.T, m masters, p, peer *harness.Proxy)) {
	for name, program := range map[string]string{"same build": binary, "last release": releasedBinary(t, harness.LastRelease)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMasters(t, 3)
			test(t, m, startReady(t, binary, m), startReady(t, program, m))
		})
	}
}

var redlockRounds = regexp.MustCompile(`\\nrounds:(\d+)`)

// withoutRedlock reports whether the commands that f sends through a proxy take no Redlock round.
// The proxy also counts a background round once a second, so f starts just after one.
func withoutRedlock(t *testing.T, p *harness.Proxy, f func()) bool {
	t.Helper()
	count := func() string {
		info := do(t, p.Addr, "INFO", "redlock")
		if !redlockRounds.MatchString(info) {
			t.Fatalf("no count of rounds in %s", info)
		}
		return redlockRounds.FindString(info)
	}
	earlier := count()
	eventually(t, soon, func() error { return errorUnless(count() != earlier, "no background round yet") })
	before := count()
	f()
	return count() == before
}

func TestRegisterKeysSkipRedlock(t *testing.T) {
	t.Parallel()
	withPeer(t, func(t *testing.T, _ masters, p, peer *harness.Proxy) {
		c, other := dial(t, p.Addr), dial(t, peer.Addr)
		expect(t, c, ":1", "INCR", "k")
		counter := withoutRedlock(t, p, func() {
			expect(t, other, ":2", "INCR", "k")
			expect(t, c, `"2"`, "GET", "k")
			expect(t, c, ":-1", "TTL", "k")
			expect(t, c, ":1", "EXPIRE", "k", "600")
			expect(t, other, ":1", "DEL", "k")
			expect(t, c, ":0", "EXISTS", "k")
		})
		// The deleted counter is now a lock, which each proxy grants in turn.
		expect(t, other, "+OK", acquire("k", "first", "60000")...)
		expect(t, c, "$-1", acquire("k", "second", "60000")...)
		lock := withoutRedlock(t, p, func() {
			expect(t, c, ":0", release("k", "second")...)
			expect(t, c, ":1", extend("k", "first", "90000")...)
			expect(t, c, ":1", release("k", "first")...)
		})
		expect(t, c, "+OK", acquire("k", "second", "60000")...)
		expect(t, other, "$-1", acquire("k", "third", "60000")...)
		expect(t, other, ":1", release("k", "second")...)
		if !counter || !lock {
			t.Errorf("without a Redlock round: the counter %v, the lock %v; want both", counter, lock)
		}
	})
}

func TestLargeGroupIsSharedAndReported(t *testing.T) {
	t.Parallel()
	const (
		locks  = 40
		lock   = `if redis.call('exists',KEYS[1])==1 then return 0 end redis.call('hset',KEYS[1],ARGV[1],1) return redis.call('pexpire',KEYS[1],600000)`
		unlock = `return redis.call('hdel',KEYS[1],ARGV[1])`
	)
	withPeer(t, func(t *testing.T, _ masters, p, peer *harness.Proxy) {
		conns := []*harness.Conn{dial(t, p.Addr), dial(t, peer.Addr)}
		each := func(script, want string, turn, from, to int) {
			t.Helper()
			for i := from; i < to; i++ {
				key := fmt.Sprintf("{<b>private}:lock:%d", i)
				expect(t, conns[(i/5+turn)%2], want, "EVAL", script, "1", key, strings.Repeat("o", 1600)+strconv.Itoa(i))
			}
		}
		each(lock, ":1", 0, 0, locks)
		each(lock, ":0", 1, locks-10, locks)
		awaitFinding(t, p, wantedFinding{"large_group", "warning", "takes over 64 KiB", "Drop the hash tag"})
		awaitTextInReply(t, p.Addr, `The largest group is "<b>private" in database 0`, "REDLOCK", "STATUS")
		if _, page, err := p.Get("/"); err != nil || strings.Contains(page, "<b>private") || !strings.Contains(html.UnescapeString(page), `is "<b>private"`) {
			t.Errorf("the page must show the name as text: %v\n%s", err, page)
		}
		_, ready, err := p.Get("/readyz")
		if public := ready + p.Log() + do(t, p.Addr, "INFO", "redlock"); err != nil || strings.Contains(public, "private") {
			t.Errorf("/readyz, the log or INFO names the group: %v\n%s", err, public)
		}
		each(unlock, ":1", 1, 0, locks)
		awaitResolved(t, p, "large_group")
	})
}
