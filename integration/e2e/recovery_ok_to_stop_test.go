package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// healthcheckOKToStop runs the command of the manual's restart procedure.
func healthcheckOKToStop(t *testing.T, p *harness.Proxy, timeout string) (code int, output string) {
	t.Helper()
	return runProxy(t, nil, "healthcheck", "--ok-to-stop", "--ok-to-stop-timeout", timeout, "--address", p.Addr)
}

func wantOKToStop(t *testing.T, p *harness.Proxy) {
	t.Helper()
	eventually(t, time.Minute, func() error {
		if info := do(t, p.Addr, "INFO", "redlock"); !strings.Contains(info, `ok_to_stop:1\r`) {
			return fmt.Errorf("want ok_to_stop:1 in %s", info)
		}
		return nil
	})
}

// wantNotOKToStop checks that the signal says no for a while.
func wantNotOKToStop(t *testing.T, p *harness.Proxy, d time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); ; time.Sleep(20 * time.Millisecond) {
		if info := do(t, p.Addr, "INFO", "redlock"); !strings.Contains(info, `ok_to_stop:0\r`) {
			t.Fatalf("want ok_to_stop:0 in %s", info)
		}
		if time.Now().After(end) {
			return
		}
	}
}

// The locks are in a database that only an ended proxy has used.
func TestOKToStopCarriesIdleDatabasesThroughARollingRestart(t *testing.T) {
	tier.Set(t, tier.Timing) // must see the wait after a restart
	t.Parallel()
	m := startMasters(t, 3)
	first := startProxy(t, m)
	c := dial(t, first.Addr)
	expect(t, c, "+OK", "SELECT", "3")
	expect(t, c, "+OK", "SET", "held", "token", "NX", "EX", "3600")
	expect(t, c, ":1", "INCR", "counter")
	first.Kill()

	p := startProxy(t, m)
	for _, master := range m {
		if code, output := healthcheckOKToStop(t, p, "1m"); code != 0 {
			t.Fatalf("healthcheck: exit code %d: %s", code, output)
		}
		if err := master.Restart(); err != nil {
			t.Fatal(err)
		}
		wantNotOKToStop(t, p, time.Second)
	}
	c = dial(t, p.Addr)
	expect(t, c, "+OK", "SELECT", "3")
	expect(t, c, `"token"`, "GET", "held")
	expect(t, c, ":2", "INCR", "counter")
}

func TestOKToStopIsShownEverywhere(t *testing.T) {
	tier.Set(t, tier.Timing) // must see the wait after a restart
	t.Parallel()
	m := startMasters(t, 3)
	p := startProxy(t, m)
	shows := func(sentence string, metric float64) {
		t.Helper()
		eventually(t, time.Minute, func() error {
			status := do(t, p.Addr, "REDLOCK", "STATUS")
			_, page, _ := p.Get("/")
			got, err := p.Metric("redlock_proxy_ok_to_stop")
			if !strings.Contains(status, sentence) || !strings.Contains(page, sentence) || got != metric || err != nil {
				return fmt.Errorf("want %q and the metric %v; got %v, %v, %s", sentence, metric, got, err, status)
			}
			return nil
		})
	}
	shows("OK to stop one master.", 1)
	m[1].Kill()
	shows("Not OK to stop a master.", 0)
	shows(m[1].Addr()+" is down", 0)
	eventually(t, soon, func() error { // the first reason is that a master has just lost its vote
		if code, output := healthcheckOKToStop(t, p, "0"); code != 1 {
			t.Fatalf("healthcheck: got exit code %d and %q, want 1", code, output)
		} else if !strings.Contains(output, m[1].Addr()+" is down") {
			return fmt.Errorf("healthcheck does not name the master: %s", output)
		}
		return nil
	})
	if err := m[1].Start(); err != nil {
		t.Fatal(err)
	}
	shows("Not OK to stop a master for about ", 0)
	shows("OK to stop one master.", 1)
}

// One proxy still has the old address of a restarted master, as with a cached DNS answer.
func TestOKToStopWaitsForEveryProxy(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	relay, err := harness.StartRelay(m[2].Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	p := startProxy(t, m)
	stale := startProxyOn(t, []string{m[0].Addr(), m[1].Addr(), relay.Addr()})
	wantOKToStop(t, stale)

	relay.Lose(true) // so the proxy does not see its connection end either
	if err := m[2].Restart(); err != nil {
		t.Fatal(err)
	}
	wantNotOKToStop(t, stale, 0)
	wantNotOKToStop(t, p, 8*time.Second)
	expectPart(t, do(t, p.Addr, "INFO", "redlock"), "voting:3")
	expectPart(t, do(t, p.Addr, "REDLOCK", "STATUS"), relay.Addr()+" is down")

	fresh := startProxy(t, m)
	wantNotOKToStop(t, fresh, 3*time.Second)
	relay.Lose(false)
	wantOKToStop(t, fresh)
}

func TestOKToStopComesWhileKeysAreBusy(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m := startMasters(t, 3)
	proxies := []*harness.Proxy{startProxy(t, m), startProxy(t, m)}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i := range 4 {
		c, token := dial(t, proxies[i%2].Addr), fmt.Sprint("token", i)
		commands := [][]string{{"SET", "lock", token, "NX", "EX", "3600"}, {"EVAL", releaseScript, "1", "lock", token}, {"INCR", "counter"}}
		clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if _, err := c.Do(commands[n%len(commands)]...); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	if err := m[0].Restart(); err != nil {
		t.Fatal(err)
	}
	wantOKToStop(t, proxies[0])
}
