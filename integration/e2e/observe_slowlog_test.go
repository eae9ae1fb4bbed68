package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"redlock-proxy/integration/internal/harness"
)

// slowlogPoller reads SLOWLOG as a monitoring agent does: it skips every ID up to the last one that it saw.
type slowlogPoller struct {
	client *redis.Client
	next   int64
}

// expectNew checks the keys of the new entries. It ignores the proxy's own commands on the backend.
func (p *slowlogPoller) expectNew(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	eventually(t, soon, func() error { // a lock command is logged after its reply
		entries, err := p.client.SlowLogGet(t.Context(), -1).Result()
		noError(t, err)
		for _, e := range slices.Backward(entries) {
			if e.ID >= p.next && len(e.Args) > 1 && strings.Contains(e.Args[1], ":slow") {
				got = append(got, e.Args[1])
			}
			p.next = max(p.next, e.ID+1)
		}
		slices.Sort(got)
		return errorUnless(slices.Equal(got, want), fmt.Sprintf("got new entries for %q, want %q", got, want))
	})
}

func TestSlowlogShowsLocksAndData(t *testing.T) {
	t.Run("RESP2", func(t *testing.T) { checkSlowlog(t, 2) })
	t.Run("RESP3 on Redis 8", func(t *testing.T) {
		useServerFrom(t, "TEST_REDIS8_SERVER")
		checkSlowlog(t, 3)
	})
}

func checkSlowlog(t *testing.T, protocol int) {
	backend := startRedis(t, "--slowlog-log-slower-than", "0", "--slowlog-max-len", "1000")
	p := startProxyWithSlowLocks(t, dataBackendFlags(backend)...)
	c := dial(t, p.Addr)
	poller := slowlogPoller{client: redis.NewClient(&redis.Options{Addr: p.Addr, Protocol: protocol, ReadTimeout: soon})}
	defer func() { _ = poller.client.Close() }()
	useBothSides := func(name string) {
		expect(t, c, "+OK", acquire("lock:"+name, "mine", lockTTL)...)
		expect(t, c, "+OK", "SET", "cache:"+name, "value")
		poller.expectNew(t, "cache:"+name, "lock:"+name)
	}
	useBothSides("slow1")
	useBothSides("slow2")

	backend.Kill()
	awaitBackendLost(t, p, backend)
	expect(t, c, "+OK", acquire("lock:slow3", "mine", lockTTL)...)
	poller.expectNew(t, "lock:slow3")
	expect(t, c, ":3", "SLOWLOG", "LEN")

	noError(t, backend.Start()) // its IDs begin at 0 again
	waitPart(t, p.Addr, "+OK", "SET", "cache", "value")
	useBothSides("slow4")

	expect(t, c, "+OK", "CONFIG", "SET", "slowlog-log-slower-than", "-1")
	onBackend := do(t, backend.Addr(), "SLOWLOG", "LEN")
	expect(t, c, fmt.Sprint(":", 4+number(t, onBackend)), "SLOWLOG", "LEN")
	expect(t, c, "+OK", "MULTI") // a transaction runs on one side
	expect(t, c, "+QUEUED", "SLOWLOG", "LEN")
	expect(t, c, "["+onBackend+"]", "EXEC")
	expect(t, c, "+OK", "SLOWLOG", "RESET")
	expect(t, c, "[]", "SLOWLOG", "GET")
	expect(t, c, "+OK", "CONFIG", "SET", "slowlog-log-slower-than", "0")
	useBothSides("slow5")
}

// startProxyWithSlowLocks starts a proxy on which every lock command exceeds the slow log's threshold.
func startProxyWithSlowLocks(t *testing.T, flags ...string) *harness.Proxy {
	t.Helper()
	relays, addrs := relayed(t, startMasters(t, 3))
	p := startProgram(t, binary, addrs, flags...)
	noError(t, p.WaitReady(soon))
	for _, relay := range relays {
		relay.Delay(11 * time.Millisecond)
	}
	return p
}

func TestSlowlogFollowsThePermissionsOfBothSides(t *testing.T) {
	t.Parallel()
	backend, rules := startRedis(t), filepath.Join(t.TempDir(), "acl")
	expect(t, dial(t, backend.Addr()), "+OK", "ACL", "SETUSER", "default", "-slowlog")
	noError(t, os.WriteFile(rules, []byte("user default on nopass ~* &* +@all\nuser app on >pw ~* +@all -@admin\n"), 0o600))
	p := startProxyWithSlowLocks(t, append(dataBackendFlags(backend), "--aclfile", rules)...)
	app := dial(t, p.Addr)
	expect(t, app, "+OK", "AUTH", "app", "pw")
	expect(t, app, "+OK", acquire("lock:slow", "mine", lockTTL)...)
	waitPart(t, p.Addr, "lock:slow", "SLOWLOG", "GET")
	for _, subcommand := range []string{"GET", "LEN", "RESET"} {
		if got := on(t, app, "SLOWLOG", subcommand); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("SLOWLOG %s without the permission: got %s, want NOPERM", subcommand, got)
		}
	}
	expect(t, dial(t, p.Addr), ":1", "SLOWLOG", "LEN")
	expect(t, dial(t, p.Addr), "[]", "SLOWLOG", "GET", "0")
	wantReplyWith(t, p, "-ERR count", "SLOWLOG", "GET", "-2")
	wantReplyWith(t, p, "-NOPERM", "SLOWLOG", "RESET")
}
