package e2e

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Busy.java holds lock:watched, which its watchdog renews. Each argument names a thread as KIND or
// KIND-NUMBER. The thread acquires and releases its own lock without a pause, and prints
// "NAME ok" or "NAME error …" each time.

const (
	busyPlainLocks = "plain-1 plain-2 plain-3 plain-4 plain-5 plain-6 plain-7 plain-8"
	busyEveryKind  = "plain fair fenced spin read write semaphore permit"
)

// redissonModules maps Redisson's major versions to directories in clients/java.
var redissonModules = map[string]string{"Redisson 3": "redisson3", "Redisson 4": "plain"}

func startBusyRedisson(t *testing.T, module, threads string, sentinels ...string) sentinelClients {
	t.Helper()
	target := "../clients/java/" + module + "/target/"
	if _, err := os.Stat(target + "classes/locks/redisson/Busy.class"); err != nil {
		missing(t, target+", which go run ./clients/run -install makes")
	}
	java, err := harness.Start("java",
		strings.Fields("-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "+target+"classes:"+target+"lib/* locks.redisson.Busy "+threads),
		"SENTINELS=redis://"+strings.Join(sentinels, ",redis://"), "PASSWORD="+sentinelClientPassword)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(java.Kill)
	clients := sentinelClients{}
	for name := range strings.FieldsSeq(threads) {
		clients[name] = java.Log
	}
	clients.awaitProgress(t)
	return clients
}

func TestDrainRepeatsNoScriptOfRedisson(t *testing.T) {
	tier.Set(t, tier.Apps)
	for version, module := range redissonModules {
		t.Run(version+"/plain locks", func(t *testing.T) { drainUnderRedisson(t, module, busyPlainLocks) })
		t.Run(version+"/every kind with a data backend", func(t *testing.T) {
			useServerFrom(t, "TEST_REDIS8_SERVER")
			drainUnderRedisson(t, module, busyEveryKind, "--data", startRedis(t).Addr(), "--lock-keys", "lock:*")
		})
	}
}

func drainUnderRedisson(t *testing.T, module, threads string, flags ...string) {
	links, addrs := relayed(t, startMasters(t, 3))
	for _, link := range links {
		link.Delay(5 * time.Millisecond) // so that a thread nearly always has a command in flight
	}
	all := startSentinelProxies(t, 2, addrs, append(flags, "--requirepass", sentinelClientPassword)...)
	for _, p := range all {
		if err := p.WaitReady(soon); err != nil {
			t.Fatal(err)
		}
	}
	leader, standbys := awaitLeader(t, all)
	startBusyRedisson(t, module, threads, standbys[0].sentinel, leader.sentinel).expectCleanDrain(t, leader)
}

// The client has one address, as with a Kubernetes Service, or a list that starts with the missing proxy.
func TestRedissonStartsWithOneOfTwoProxies(t *testing.T) {
	tier.Set(t, tier.Apps)
	for version, module := range redissonModules {
		t.Run(version+"/one address", func(t *testing.T) { checkRedissonFindsSecondProxy(t, module, false) })
		t.Run(version+"/both addresses", func(t *testing.T) { checkRedissonFindsSecondProxy(t, module, true) })
	}
}

func checkRedissonFindsSecondProxy(t *testing.T, module string, listed bool) {
	m, first, second := startMasters(t, 3), freeAddr(t), freeAddr(t)
	start := func(addr string) *harness.Proxy {
		return startProxy(t, m, "--sentinel-listen", addr, "--requirepass", sentinelClientPassword)
	}
	leader, sentinels := start(first), []string{first}
	if listed {
		sentinels = []string{second, first}
	}
	clients := startBusyRedisson(t, module, "plain", sentinels...)

	standby := dial(t, start(second).Addr)
	expect(t, standby, "+OK", "AUTH", sentinelClientPassword)
	awaitReplyWith(t, dial(t, second), "cmd=ping", "CLIENT", "LIST") // Redisson has discovered it
	leader.Signal(syscall.SIGSTOP)                                   // like a dead node, it closes no connection
	awaitWatchdog(t, standby)
	clients.awaitProgress(t)
}

// awaitWatchdog waits until lock:watched is renewed, and fails if it expires first.
func awaitWatchdog(t *testing.T, c *harness.Conn) {
	t.Helper()
	remaining := func() int {
		reply := on(t, c, "TTL", "lock:watched")
		seconds, err := strconv.Atoi(strings.TrimPrefix(reply, ":"))
		if err != nil || seconds < 0 {
			t.Fatalf("TTL of the watchdog's lock: got %s, want a held lock", reply)
		}
		return seconds
	}
	least := remaining()
	eventually(t, time.Minute, func() error {
		seconds := remaining()
		least = min(least, seconds)
		return errorUnless(seconds > least+1, "the lock was not renewed")
	})
}

func TestManualShowsTheTestedRedissonConfiguration(t *testing.T) {
	settings := func(path string) string {
		text := regexp.MustCompile(`(?s)new Config\(\).*?addSentinelAddress`).FindString(read(t, path))
		return strings.Join(strings.Fields(text), "")
	}
	got, want := settings("../../docs/clients.md"), settings("../clients/java/plain/src/main/java/locks/redisson/SentinelConfig.java")
	if got != want || got == "" {
		t.Errorf("got %q, want %q", got, want)
	}
}
