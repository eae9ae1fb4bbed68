package e2e

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const kvrocksUsers = `user default on nopass ~* &* +@all
user shop on >pw ~shop:* ~lock:* &* +@all
user careful on >pw ~* &* +@all -@dangerous
user viewer on >pw ~* &* +@all -@write
user reader on >pw ~* &* +@read +@connection
`

// startKvrocks starts the program that TEST_KVROCKS names.
func startKvrocks(t *testing.T) *harness.Redis {
	t.Helper()
	program := os.Getenv("TEST_KVROCKS")
	if program == "" {
		t.Fatal("TEST_KVROCKS is not set; run integration/run.sh kvrocks")
	}
	return startServerWith(t, func(dir string, _ ...string) (*harness.Redis, error) { return harness.StartKvrocks(program, dir) }, nil)
}

// startProxiesWithUsers starts two proxies that have kvrocksUsers, and waits until they have reached the backend.
func startProxiesWithUsers(t *testing.T, backend *harness.Redis) (proxies []*harness.Proxy) {
	t.Helper()
	file, m := filepath.Join(t.TempDir(), "users.acl"), startMasters(t, 3)
	noError(t, os.WriteFile(file, []byte(kvrocksUsers), 0o600))
	for range 2 {
		p := startProxy(t, m, "--data", backend.Addr(), "--lock-keys", "lock:*", "--aclfile", file)
		awaitReplyAt(t, "+OK", p.Addr, "SET", "staff:a", "private")
		proxies = append(proxies, p)
	}
	return proxies
}

// permission is a command that a user may run, or may not.
type permission struct {
	user, command string
	allowed       bool
}

func expectPermissions(t *testing.T, proxies []*harness.Proxy, permissions []permission) {
	t.Helper()
	for i, want := range permissions {
		c := dial(t, proxies[i%len(proxies)].Addr)
		expect(t, c, "+OK", "AUTH", want.user, "pw")
		reply := on(t, c, strings.Fields(want.command)...)
		if want.allowed && strings.HasPrefix(reply, "-") || !want.allowed && !strings.HasPrefix(reply, "-NOPERM") {
			t.Errorf("%+v: got %s", want, reply)
		}
	}
	expect(t, dial(t, proxies[0].Addr), `"private"`, "GET", "staff:a")
}

func TestKvrocksGivesUsersTheirPermissionsOnRedis(t *testing.T) {
	tier.Set(t, tier.Kvrocks)
	const readOthers = "EVAL return(redis.call('get','staff:a')) 0"
	permissions := []permission{
		{"shop", "SET shop:a 1", true}, {"shop", "SET lock:a me NX PX 60000", true}, {"shop", "ZUNION 1 shop:z", true},
		{"shop", "XREAD STREAMS shop:s 0", true}, {"shop", "XGROUP CREATE shop:s g $ MKSTREAM", true}, {"shop", "XINFO STREAM shop:s", true},
		{"shop", "GET staff:a", false}, {"shop", readOthers, false}, {"shop", "ZUNION 1 staff:z", false},
		{"shop", "XREAD STREAMS staff:s 0", false}, {"shop", "XINFO STREAM staff:s", false}, {"shop", "LMPOP 1 staff:l LEFT", false},
		{"careful", "DEL shop:a", true}, {"careful", "SCAN 0", true},
		{"careful", "KEYS staff:*", false}, {"careful", "FLUSHDB", false}, {"careful", "CONFIG SET maxclients 1", false},
		{"careful", "EVAL return(redis.call('flushdb')) 0", false},
		{"viewer", "GET staff:a", true}, {"viewer", "SET staff:a 1", false}, {"viewer", "ZDIFFSTORE staff:a 1 z", false},
		{"reader", "GET staff:a", true}, {"reader", "DEL staff:a", false}, {"reader", readOthers, false},
	}
	t.Run("Kvrocks", func(t *testing.T) { expectPermissions(t, startProxiesWithUsers(t, startKvrocks(t)), permissions) })
	t.Run("Redis 8", func(t *testing.T) {
		useServerFrom(t, "TEST_REDIS8_SERVER")
		expectPermissions(t, startProxiesWithUsers(t, startBackend(t)), permissions)
	})
}

func TestKvrocksOwnCommandsFollowTheACL(t *testing.T) {
	tier.Set(t, tier.Kvrocks)
	expectPermissions(t, startProxiesWithUsers(t, startKvrocks(t)), []permission{
		{"shop", "JSON.SET shop:j $ 1", true}, {"shop", "JSON.GET shop:j", true}, {"shop", "BF.ADD shop:b x", true},
		{"shop", "OBJECT DUMP shop:j", true}, {"shop", "OBJECT DUMP staff:a", false},
		{"shop", "JSON.GET staff:j", false}, {"shop", "JSON.MGET shop:j staff:j $", false}, {"shop", "TDIGEST.MERGE staff:a 1 shop:t", false},
		{"careful", "JSON.SET staff:j $ 1", true}, {"careful", "COMPACT", false}, {"careful", "FUNCTION LISTFUNC", false},
		{"viewer", "JSON.GET staff:j", true}, {"viewer", "JSON.SET staff:j $ 2", false}, {"viewer", "CAD staff:a private", false},
		{"reader", "JSON.GET staff:j", true}, {"reader", "COMPACT", false},
	})
}

func TestKvrocksServesOthersWhileAReaderBlocks(t *testing.T) {
	tier.Set(t, tier.Kvrocks)
	proxies := startProxiesWithUsers(t, startKvrocks(t))
	moved := sendNow(t, proxies[0].Addr, "BLMOVE", "jobs", "working", "LEFT", "RIGHT", "0")
	awaitTextInReply(t, proxies[1].Addr, "blocked_clients:1", "INFO", "clients")
	for range 2 * runtime.GOMAXPROCS(0) { // one of them would share the reader's connection
		expect(t, dial(t, proxies[0].Addr), `"private"`, "GET", "staff:a")
	}
	expect(t, dial(t, proxies[1].Addr), ":1", "RPUSH", "jobs", "job")
	if got := moved(); got != `"job"` {
		t.Errorf("BLMOVE: got %s, want the job", got)
	}
	// Kvrocks does not state the keys of ZUNION, which would read a lock key as absent.
	expectPart(t, do(t, proxies[0].Addr, "ZUNION", "2", "lock:z", "z"), "they are on different servers")
}

// Kvrocks reports an old version of Redis.
func TestKvrocksCarriesLocksBothWays(t *testing.T) {
	tier.Set(t, tier.Kvrocks)
	backend := startKvrocks(t)
	do(t, backend.Addr(), acquire("lock:held", "mine", lockTTL)...)
	p := startWithPatterns(t, startMasters(t, 3), backend, "lock:*")
	awaitPhase(t, p, "data")
	c := dial(t, p.Addr)
	expect(t, c, ":1", "HSET", "lock:hash", "mine", "1")
	for _, to := range []string{"MASTERS", "DATA"} {
		noError(t, moved(t, p.Addr, to))
		expectHeld(t, p)
		expect(t, c, `"1"`, "HGET", "lock:hash", "mine")
	}
}
