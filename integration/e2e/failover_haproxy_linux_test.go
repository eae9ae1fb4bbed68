package e2e

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// These are Redisson's defaults.
const (
	warmPoolSize    = 24
	warmReadTimeout = 3 * time.Second
	warmLease       = 30 * time.Second
)

// balancedSite is three proxies behind the shipped HAProxy configuration.
type balancedSite struct {
	proxies [3]*harness.Proxy
	links   [3][]*harness.Relay // from each proxy to a majority of the masters
	haproxy *harness.Process
	addr    string
	oldLog  int // the length of HAProxy's log at its last reload
}

func startBalancedSite(t *testing.T, flags ...string) *balancedSite {
	t.Helper()
	s, m := &balancedSite{}, startMasters(t, 3)
	for i := range s.proxies {
		links, addrs := relayed(t, m[:2])
		s.links[i], s.proxies[i] = links, startProxyOn(t, append(addrs, m[2].Addr()), flags...)
	}
	s.haproxy, s.addr = startHAProxy(t, s.proxies, "mode tcp", "mode tcp\n    option log-health-checks")
	t.Cleanup(func() { t.Log(s.haproxy.Log()) })
	s.awaitFirstChecks(t)
	return s
}

// awaitFirstChecks waits until the first proxy has passed its checks. Until then, one failure marks it down.
func (s *balancedSite) awaitFirstChecks(t *testing.T) {
	t.Helper()
	for _, backend := range regexp.MustCompile(`(?m)^backend (\w+)`).FindAllStringSubmatch(read(t, "../deploy/haproxy.cfg"), -1) {
		s.awaitLog(t, " "+backend[1]+"/proxy-1 succeeded")
	}
}

func (s *balancedSite) awaitLog(t *testing.T, text string) {
	t.Helper()
	eventually(t, soon, func() error {
		return errorUnless(strings.Contains(s.haproxy.Log()[s.oldLog:], text), "HAProxy has not logged: "+text)
	})
}

// reaches returns an error unless a new connection leads to the proxy.
func (s *balancedSite) reaches(p *harness.Proxy) error {
	info, err := harness.Do(s.addr, "CLIENT", "INFO")
	if err != nil || !strings.Contains(info, " laddr="+p.Addr+" ") {
		return fmt.Errorf("got %s, %v; want a connection to %s", info, err, p.Addr)
	}
	return nil
}

func (s *balancedSite) expectActive(t *testing.T, p *harness.Proxy) {
	t.Helper()
	for range 4 {
		if err := s.reaches(p); err != nil {
			t.Error(err)
		}
	}
}

// openWarmPool returns a client whose idle connections all lead to the first proxy.
// It uses them in turn, and tries each command on up to four.
func (s *balancedSite) openWarmPool(t *testing.T) *goredis.Client {
	t.Helper()
	client := goredis.NewClient(&goredis.Options{Addr: s.addr, PoolSize: warmPoolSize, PoolFIFO: true, ReadTimeout: warmReadTimeout})
	t.Cleanup(func() { _ = client.Close() })
	for range warmPoolSize {
		conn := client.Conn()
		defer func() { _ = conn.Close() }() // returns it to the pool
		if info, err := conn.ClientInfo(t.Context()).Result(); err != nil || info.LAddr != s.proxies[0].Addr {
			t.Fatalf("got %+v, %v; want a connection to %s", info, err, s.proxies[0].Addr)
		}
	}
	return client
}

// extendPastLease extends a lock every third of its lease, starting at once, until the first lease
// is over. Like some watchdogs, it gives up when a command has failed on all its attempts.
func extendPastLease(ctx context.Context, client *goredis.Client, key string) error {
	period := time.NewTicker(warmLease / 3)
	defer period.Stop()
	for i := range 3 {
		if held, err := client.Eval(ctx, extendScript, []string{key}, "mine", warmLease.Milliseconds()).Int(); held != 1 {
			return errors.Join(fmt.Errorf("extension %d failed", i+1), err)
		}
		<-period.C
	}
	return nil
}

func TestHAProxyKeepsLocksWhenTheActiveProxyFails(t *testing.T) {
	tier.Set(t, tier.Timing) // must renew a lease of 30 s
	var faults sync.WaitGroup
	for name, inject := range map[string]func(*harness.Proxy) error{
		"kill": func(p *harness.Proxy) error { p.Kill(); return nil },
		"hang": func(p *harness.Proxy) error { return p.Suspend() },
		"stop": func(p *harness.Proxy) error { p.Signal(syscall.SIGTERM); _, err := p.Wait(soon); return err },
	} {
		faults.Go(func() { t.Run(name, func(t *testing.T) { checkHolderOutlives(t, inject) }) })
	}
	faults.Wait()
}

func checkHolderOutlives(t *testing.T, inject func(*harness.Proxy) error) {
	s := startBalancedSite(t)
	holder, lease := s.openWarmPool(t), fmt.Sprint(warmLease.Milliseconds())
	if held, err := holder.SetNX(t.Context(), "held", "mine", warmLease).Result(); !held {
		t.Fatalf("acquire: got %v, %v", held, err)
	}
	if err := inject(s.proxies[0]); err != nil {
		t.Fatal(err)
	}
	if err := extendPastLease(t.Context(), holder, "held"); err != nil {
		t.Fatal(err)
	}
	s.expectActive(t, s.proxies[1])
	expect(t, dial(t, s.addr), "$-1", acquire("held", "rival", lease)...)
	expect(t, dial(t, s.addr), ":1", release("held", "mine")...)
}

func TestHAProxyWaitsForAStalledProxy(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before connections close
	s := startBalancedSite(t)
	c := dial(t, s.addr)
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	if err := s.proxies[0].Suspend(); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(warmReadTimeout, s.proxies[0].Thaw)
	expect(t, c, "+PONG", "PING")
	eventually(t, soon, func() error { return s.reaches(s.proxies[0]) })
}

func TestHAProxyDeliversTheRepliesOfADrainingProxy(t *testing.T) {
	tier.Set(t, tier.Timing) // health checks must precede the end of a drain
	s := startBalancedSite(t, "--drain-time", haproxyDrainTime.String())
	waiter := dial(t, s.addr)
	expect(t, waiter, "+OK", acquire("held", "mine", lockTTL)...)
	s.expectActive(t, s.proxies[0])

	s.proxies[0].Signal(syscall.SIGTERM)
	expect(t, waiter, "$-1", "REDLOCK", "LOCK", "held", "rival", lockTTL, "WAIT", "3000")
	s.expectActive(t, s.proxies[1])
	if code, err := s.proxies[0].Wait(haproxyDrainTime + soon); code != 0 || err != nil {
		t.Fatalf("drain: exit code %d, %v", code, err)
	}

	standby := dial(t, s.addr)
	expect(t, standby, `"mine"`, "GET", "held")
	restarted, err := s.proxies[0].Again()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(restarted.Kill)
	eventually(t, soon, func() error { return s.reaches(restarted) })
	expect(t, standby, ":1", release("held", "mine")...)
}
