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

const (
	comparedOutage = 3 * time.Second
	comparedLease  = "2500" // milliseconds; it expires during the outage unless it is renewed
	writeInterval  = 100 * time.Millisecond
)

// All clients share one backend, so they meet the same outage. No command is in flight when it
// begins, because chance would decide which client gets that command's error.
func TestLibrariesSurviveBackendOutagesAsOnRedis(t *testing.T) {
	tier.Set(t, tier.Apps)
	t.Run("restart", func(t *testing.T) {
		backend := startRedis(t, "--appendonly", "yes")
		c := startOutageComparison(t, backend.Addr(), writerRoute{address: backend.Addr()})
		if err := backend.Stop(); err != nil {
			t.Fatal(err)
		}
		c.workFor(comparedOutage)
		if err := backend.Start(); err != nil {
			t.Fatal(err)
		}
		c.finish(backend)
		for _, l := range c.libraries {
			if _, errs := l.direct.outcomes(t); l.queues && len(errs) > 0 {
				t.Errorf("%s did not queue its commands: %s", l.direct.key, errs[0])
			}
		}
	})
	t.Run("Sentinel failover", func(t *testing.T) {
		primary, replica, sentinel := startMonitoredBackend(t)
		c := startOutageComparison(t, "redis+sentinel://"+sentinel+"/cache", writerRoute{address: sentinel, masterName: "cache"})
		expectReplies(t, dial(t, primary.Addr()), "SET replicated 1; WAIT 1 0", "OK :1")
		primary.Kill()
		eventually(t, time.Minute, func() error {
			c.workFor(writeInterval)
			if named := do(t, sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache"); !strings.Contains(named, strconv.Itoa(replica.Port)) {
				return fmt.Errorf("the primary is %s", named)
			}
			return nil
		})
		c.finish(replica)
	})
}

func startMonitoredBackend(t *testing.T) (primary, replica *harness.Redis, sentinel string) {
	primary = startRedis(t, "--repl-diskless-sync-delay", "0")
	replica = startRedis(t, "--replicaof", "127.0.0.1", strconv.Itoa(primary.Port))
	awaitReplyAt(t, "master_link_status:up", replica.Addr(), "INFO", "replication")
	sentinel = freeAddr(t)
	runRedisSentinel(t, fmt.Sprintf("bind 127.0.0.1\nport %s\nsentinel monitor cache 127.0.0.1 %d 1\nsentinel down-after-milliseconds cache %d\n",
		strings.TrimPrefix(sentinel, "127.0.0.1:"), primary.Port, comparedOutage.Milliseconds()))
	awaitReplyAt(t, `"master-link-status" "ok"`, sentinel, "SENTINEL", "REPLICAS", "cache")
	return primary, replica, sentinel
}

// outageComparison runs each library directly and through two proxies with --data-wait.
type outageComparison struct {
	t         *testing.T
	libraries []comparedLibrary
	control   *setWriter      // its proxy lacks the flag
	writers   []*setWriter    // all of them
	holders   []*harness.Conn // each holds a lock through one proxy
}

type comparedLibrary struct {
	writerLibrary
	direct  *setWriter
	proxied []*setWriter
}

func startOutageComparison(t *testing.T, data string, direct writerRoute) *outageComparison {
	c, m := &outageComparison{t: t}, startMasters(t, 3)
	viaProxy := func(name string, flags ...string) writerRoute {
		p := startProxy(t, m, append(flags, "--data", data, "--lock-keys", "lock:*")...)
		awaitReplyAt(t, "OK", p.Addr, "SET", "ready", "1")
		return writerRoute{name: name, address: p.Addr}
	}
	start := func(library writerLibrary, route writerRoute) *setWriter {
		w := startSetWriter(t, library, route)
		c.writers = append(c.writers, w)
		return w
	}
	direct.name = "directly"
	proxies := []writerRoute{viaProxy("through proxy 1", "--data-wait", "10s"), viaProxy("through proxy 2", "--data-wait", "10s")}
	c.control = start(writerLibraries[0], viaProxy("without --data-wait"))
	for _, l := range writerLibraries {
		c.libraries = append(c.libraries, comparedLibrary{l, start(l, direct), []*setWriter{start(l, proxies[0]), start(l, proxies[1])}})
	}
	for i, p := range proxies {
		c.holders = append(c.holders, dial(t, p.address))
		expect(t, c.holders[i], "+OK", "SET", fmt.Sprint("lock:", i), "holder", "NX", "PX", "60000")
	}
	return c
}

// workFor lets every client write, while each holder renews its lock and tries to take the other's.
func (c *outageComparison) workFor(d time.Duration) {
	const renew = `return redis.call('get', KEYS[1]) == 'holder' and redis.call('pexpire', KEYS[1], ARGV[1])`
	for began := time.Now(); time.Since(began) < d; {
		time.Sleep(writeInterval)
		for i, holder := range c.holders {
			expect(c.t, holder, ":1", "EVAL", renew, "1", fmt.Sprint("lock:", i), comparedLease)
			expect(c.t, holder, "$-1", "SET", fmt.Sprint("lock:", 1-i), "rival", "NX", "PX", comparedLease)
		}
		for _, w := range c.writers {
			w.send()
		}
	}
}

// finish works through the recovery, and compares the clients' errors.
func (c *outageComparison) finish(backend *harness.Redis) {
	t := c.t
	c.workFor(comparedOutage)
	for _, w := range c.writers {
		added, errs := w.outcomes(t)
		t.Logf("%s: %d of %d commands failed %q", w.key, len(errs), w.sent, errs[:min(1, len(errs))])
		if stored, _ := strconv.Atoi(do(t, backend.Addr(), "SCARD", w.key)[1:]); stored < added {
			t.Errorf("%s: the backend has %d of %d acknowledged writes", w.key, stored, added)
		}
	}
	if _, errs := c.control.outcomes(t); len(errs) == 0 {
		t.Errorf("%s did not notice the outage", c.control.key)
	}
	for _, l := range c.libraries {
		_, directErrs := l.direct.outcomes(t)
		for _, w := range l.proxied {
			if _, errs := w.outcomes(t); len(directErrs) == 0 && len(errs) > 0 {
				t.Errorf("%s: %d errors, but none directly; the first is %s", w.key, len(errs), errs[0])
			}
		}
	}
}
