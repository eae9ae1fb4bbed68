package deploy

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	memoryLimit  = 512 << 20
	renewedLease = 3 * time.Second
)

// TestLargeValuesUnderAMemoryLimit sends large values through one proxy, while a holder on each
// of two proxies renews its lock.
func TestLargeValuesUnderAMemoryLimit(t *testing.T) {
	tier.Set(t, tier.Timing) // must renew locks of 3 s
	t.Run("two proxies", func(t *testing.T) { checkLargeValues(t, "") })
	t.Run("beside the last release", func(t *testing.T) { checkLargeValues(t, harness.LastRelease) })
	t.Run("Redis 8", func(t *testing.T) {
		server := os.Getenv("TEST_REDIS8_SERVER")
		if server == "" {
			lacks(t, "TEST_REDIS8_SERVER")
		}
		t.Setenv("PATH", filepath.Dir(server)+string(os.PathListSeparator)+os.Getenv("PATH"))
		checkLargeValues(t, "")
	})
}

// checkLargeValues runs the second proxy from the commit of a release, or from this build if that is empty.
func checkLargeValues(t *testing.T, release string) {
	last, err := harness.StartRedis(t.TempDir())
	must(t, err)
	t.Cleanup(func() { last.Kill() })
	masters := append(startServers(t, 2), last.Addr())
	limited := func() *harness.Proxy {
		return startWithMemoryLimit(t, fmt.Sprint(memoryLimit), "--masters", strings.Join(masters, ","))
	}
	p := limited()
	must(t, p.WaitReady(time.Minute))
	proxies := []*harness.Proxy{p, nil}
	if release == "" {
		proxies[1] = limited()
	} else {
		old, err := harness.BuildRelease("../..", release)
		must(t, err)
		proxies[1], err = harness.StartProxy(old, masters)
		must(t, err)
		t.Cleanup(proxies[1].Kill)
	}
	ctx, stop := context.WithCancel(t.Context())
	var holders sync.WaitGroup
	defer holders.Wait()
	defer stop()
	for _, proxy := range proxies {
		awaitReply(t, proxy.Addr, "+OK", "SET", proxy.Addr, "me", "NX", "PX", fmt.Sprint(renewedLease.Milliseconds()))
		holders.Go(func() { keepRenewing(ctx, t, proxy.Addr) })
	}

	useLargeValues(t, p.Addr, func() {
		must(t, last.Restart())
		must(t, harness.Eventually(2*time.Minute, func() error {
			found, err := harness.Do(last.Addr(), "EXISTS", "huge0", "huge7", "redlock-proxy:{redlock}:record")
			if votes, _ := p.Metric("redlock_proxy_master_votes"); found != ":3" || votes != 3 {
				return fmt.Errorf("got %s keys (%v) and %v votes, want 3 of each", found, err, votes)
			}
			return nil
		}))
	})
	for i, proxy := range proxies {
		_, peak, err := proxy.Memory()
		must(t, err)
		if t.Logf("proxy %d: peak of %d MiB", i, peak>>20); peak >= memoryLimit && (i == 0 || release == "") {
			t.Errorf("proxy %d has exceeded the limit", i)
		}
	}
}

func useLargeValues(t *testing.T, addr string, restart func()) {
	named := func(prefix string, n int) (keys []string) {
		for i := range n {
			keys = append(keys, fmt.Sprint(prefix, i))
		}
		return keys
	}
	each := func(keys []string, name string, args ...string) (commands [][]string) {
		for _, key := range keys {
			commands = append(commands, slices.Concat([]string{name, key}, args))
		}
		return commands
	}
	huge, large := strings.Repeat("x", 15_000_000), strings.Repeat("y", 1_000_000)
	hugeKeys, largeKeys := named("huge", 8), named("large", 100)

	var writers sync.WaitGroup
	for _, command := range append(each(hugeKeys, "SET", huge, "NX", "EX", "600"), each(largeKeys[:20], "SET", large, "NX", "EX", "600")...) {
		writers.Go(func() { expectEach(t, addr, "+OK", command) })
	}
	writers.Wait()
	expectEach(t, addr, "+OK", each(largeKeys[20:], "SET", large, "NX", "EX", "600")...)
	expectEach(t, addr, strconv.Quote(huge), each(hugeKeys, "GET")...)
	expectEach(t, addr, ":1000", append([]string{"EXISTS"}, slices.Repeat(largeKeys, 10)...))
	expectEach(t, addr, fmt.Sprintf("%q", slices.Repeat([]string{large}, 50)), append([]string{"MGET"}, largeKeys[:50]...))

	expectEach(t, addr, "+OK", each(largeKeys[:30], "SET", large+"z", "EX", "600")...) // moves them to the register
	expectEach(t, addr, strconv.Quote(large+"z"), each(largeKeys[:30], "GET")...)
	restart()
	expectEach(t, addr, ":108", slices.Concat([]string{"DEL"}, hugeKeys, largeKeys))

	results, result := named("result", 60), strings.Repeat("z", 4_000_000)
	expectEach(t, addr, "+OK", each(results, "SET", "pending", "NX", "EX", "600")...)
	expectEach(t, addr, "+OK", each(results, "SET", result, "XX", "EX", "600")...)
	expectEach(t, addr, strconv.Quote(result), each(results, "GET")...)
	expectEach(t, addr, ":60", append([]string{"EXISTS"}, results...), append([]string{"DEL"}, results...))

	hugeKeys = named("overwritten", 20)
	expectEach(t, addr, "+OK", each(hugeKeys, "SET", "pending", "NX", "EX", "600")...)
	expectEach(t, addr, "+OK", each(hugeKeys, "SET", huge, "XX", "EX", "600")...)
	expectEach(t, addr, strconv.Quote(huge), each(hugeKeys, "GET")...)
	for _, key := range hugeKeys {
		writers.Go(func() { expectEach(t, addr, strconv.Quote(huge), []string{"GET", hugeKeys[0]}) })
		writers.Go(func() { expectEach(t, addr, ":1", []string{"EXPIRE", key, "500"}) })
	}
	writers.Wait()
	expectEach(t, addr, ":20", append([]string{"DEL"}, hugeKeys...))
}

// expectEach sends commands in one pipeline, and wants the same reply to each.
func expectEach(t *testing.T, addr, want string, commands ...[]string) {
	c, err := harness.Dial(addr)
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = c.Close() }()
	go func() {
		for _, command := range commands {
			_, _ = c.Write(harness.Command(command...)) // a failure shows in the reply
		}
	}()
	for _, command := range commands {
		got, err := c.Read()
		for end := time.Now().Add(2 * time.Minute); got == "" && os.IsTimeout(err) && time.Now().Before(end); {
			got, err = c.Read() // these commands may be slow
		}
		if got != want {
			t.Errorf("%q: got %.200s (%v), want %.20s", command[:2], got, err, want)
			return
		}
	}
}

// keepRenewing extends the lock that is named after a proxy.
func keepRenewing(ctx context.Context, t *testing.T, addr string) {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if got, err := harness.Do(addr, "SET", addr, "me", "IFEQ", "me", "PX", fmt.Sprint(renewedLease.Milliseconds())); got != "+OK" {
			t.Errorf("renewal through %s: got %s (%v), want OK", addr, got, err)
			return
		}
	}
}
