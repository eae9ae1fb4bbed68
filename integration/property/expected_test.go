package property

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/internal/testenv/expected"
)

// attribute counts an expected failure. The sequence continues.
func (r *run) attribute(f expected.Failure) {
	r.logf("expected failure: %s", f)
	r.attributed[f]++
}

// extensions follows the strings on Redis, to recognize [expected.StaleTTL].
type extensions map[string]stringHistory

type stringHistory struct {
	value    string
	expiry   int64               // Unix milliseconds, or negative as in PEXPIRETIME
	replaced [proxyCount][]int64 // the expiries that each proxy has extended without changing the value
}

// observe is called after Redis has run a command, a script or a transaction for a proxy's client.
func (e extensions) observe(redis *client, proxy int, keys []string) {
	var reads [][]string
	for _, key := range keys {
		reads = append(reads, []string{"GET", key}, []string{"PEXPIRETIME", key})
	}
	replies := redis.pipeline(reads)
	for i, key := range keys {
		h, value, expiry := e[key], replies[2*i], replies[2*i+1].integer()
		if !value.failed() && value.String() == h.value && endsBefore(h.expiry, expiry) {
			h.replaced[proxy] = append(h.replaced[proxy], h.expiry)
		}
		h.value, h.expiry = value.String(), expiry
		e[key] = h
	}
}

// endsBefore compares two TTLs or two expiries.
func endsBefore(a, b int64) bool { return a > 0 && (a < b || b == -1) }

// explain reports whether a proxy's reply is exactly an expiry that the other proxy has extended.
func (e extensions) explain(proxy int, name, key string, got, want reply) bool {
	if !isOneOf(name, "TTL PTTL EXPIRETIME PEXPIRETIME") || !endsBefore(got.integer(), want.integer()) {
		return false
	}
	return slices.ContainsFunc(e[key].replaced[other(proxy)], func(old int64) bool {
		if strings.HasSuffix(name, "TTL") {
			old -= time.Now().UnixMilli()
		}
		if !strings.HasPrefix(name, "P") {
			old /= 1000
		}
		return sameNumber(name, got.text, strconv.FormatInt(old, 10))
	})
}

// causedByLag tells a lagging master from a lost extension or a cached TTL. The key must be a string
// lock, and the proxy must report the right TTL as soon as no master has the stale one.
func (r *run) causedByLag(key string, stale reply) bool {
	limit, copies := int64(float64(stale.integer())*(expiryRatio-expiryTolerance)), 0
	for _, addr := range r.masterAddrs {
		master := dial(r.t, addr)
		err := harness.Eventually(10*time.Second, func() error {
			if ttl := master.do("PTTL", key); endsBefore(ttl.integer(), limit) {
				return fmt.Errorf("%s keeps the TTL %v", addr, ttl)
			}
			return nil
		})
		if err != nil {
			r.logf("%v", err)
			return false
		}
		if master.do("TYPE", key).text == "string" {
			copies++
		}
	}
	return copies > len(r.masterAddrs)/2 && r.same("PTTL", r.proxy.do("PTTL", key), r.redis.do("PTTL", key))
}

func TestStaleTTLStillFails(t *testing.T) {
	t.Parallel()
	masters, binary := []string{startRedis(t), startRedis(t), startRedis(t)}, proxyBinary(t)
	var proxies [proxyCount]*client
	var links [proxyCount]*harness.Relay // from each proxy to the master with its index
	for i := range proxies {
		link, err := harness.StartRelay(masters[i])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(link.Close)
		addrs := slices.Clone(masters)
		addrs[i] = link.Addr()
		links[i], proxies[i] = link, dial(t, startProxy(t, binary, addrs))
		await(t, proxies[i], ",votes=1,", len(masters), "INFO", "redlock")
	}
	redis, history := dial(t, startRedis(t)), extensions{}
	write := func(args ...string) {
		expect(t, proxies[0].do(args...), redis.do(args...).String())
		history.observe(redis, 0, []string{"lock"})
	}
	write("SET", "lock", "mine", "NX", "EX", "3600")
	for _, addr := range masters {
		await(t, dial(t, addr), "mine", 1, "GET", "lock")
	}
	for _, link := range links {
		link.LoseRequests(true)
	}
	write("EXPIRE", "lock", "7200")

	got, want := proxies[1].do("TTL", "lock"), redis.do("TTL", "lock")
	if !history.explain(1, "TTL", "lock", got, want) {
		t.Errorf("the proxy replied %v, Redis %v; if %q is fixed, delete it", got, want, expected.StaleTTL)
	}
	if history.explain(0, "TTL", "lock", got, want) || history.explain(1, "TTL", "other", got, want) ||
		history.explain(1, "TTL", "lock", reply{kind: ':', text: "5000"}, want) {
		t.Errorf("%q also covers another proxy, key or TTL", expected.StaleTTL)
	}
}

// await waits until the reply to a command contains a text n times.
func await(t *testing.T, c *client, text string, n int, args ...string) {
	t.Helper()
	c.check(harness.Eventually(time.Minute, func() error {
		if got := c.do(args...); strings.Count(got.text, text) != n {
			return fmt.Errorf("%q: got %v, want %q %d times", args, got, text, n)
		}
		return nil
	}))
}

func TestRevertedWatchStillFails(t *testing.T) {
	t.Parallel()
	exec := func(watcherAddr, writerAddr string) reply {
		watcher, writer := dial(t, watcherAddr), dial(t, writerAddr)
		expect(t, watcher.do("WATCH", "key"), "+OK")
		expect(t, writer.do("SADD", "key", "a"), ":1")
		expect(t, writer.do("SPOP", "key"), `"a"`)
		return watcher.pipeline([][]string{{"MULTI"}, {"EXISTS", "key"}, {"EXEC"}})[2]
	}
	redis, proxies := startRedis(t), startProxies(t).proxyAddrs
	expect(t, exec(redis, redis), "*nil")
	if got := exec(proxies[0], proxies[1]); got.String() != "*[:0]" {
		t.Errorf("EXEC replied %v; if %q is fixed, delete it", got, expected.RevertedWatch)
	}
	expect(t, exec(proxies[0], proxies[0]), "*nil")
}
