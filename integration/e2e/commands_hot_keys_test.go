package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestRegisterMetricsShowContention(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p, rival := startProxy(t, m), startProxy(t, m)
	total := func(name string) float64 {
		value, err := p.Metric("redlock_proxy_register_" + name + "_total")
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "SET", "string", "token", "NX", "PX", "60000")
	if got := total("operations") + total("rounds") + total("retries"); got != 0 {
		t.Errorf("a string lock was counted %v times", got)
	}
	expect(t, c, ":1", "INCR", "hits")
	expect(t, c, "+OK", "SELECT", "1")
	expect(t, c, ":1", "INCR", "hits")
	if operations, rounds := total("operations"), total("rounds"); operations < 2 || rounds < 4 {
		t.Errorf("first writes in two databases: got %v operations and %v rounds, want 2 and 4", operations, rounds)
	}
	before := total("retries")
	eventually(t, soon, func() error { // the rival overtakes a promise that is kept for five seconds
		do(t, p.Addr, "INCR", "hits")
		do(t, rival.Addr, "INCR", "hits")
		if total("retries") == before {
			return fmt.Errorf("still %v retries", before)
		}
		return nil
	})
}

func TestHotKeyOnManyProxiesBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	m, programs := startMasters(t, 3), []string{binary, releasedBinary(t, harness.LastRelease)}
	var distant []string
	for _, r := range m {
		relay, err := harness.StartRelay(r.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(relay.Close)
		relay.Delay(2 * time.Millisecond)
		distant = append(distant, relay.Addr())
	}
	var cr crowd
	for i := range 12 {
		p := startProgram(t, programs[i%2], distant)
		if err := p.WaitReady(soon); err != nil {
			t.Fatal(err)
		}
		cr.clients = append(cr.clients, dial(t, p.Addr))
	}
	t.Run("counter", func(t *testing.T) { cr.countTogether(t, 40) })
	t.Run("lock", func(t *testing.T) { cr.lockInTurn(t, 8) })
}

// crowd has one client on each of many proxies, half of which run the last release.
type crowd struct {
	clients []*harness.Conn
}

// succeeded fails the test if a command got an error.
func (crowd) succeeded(t *testing.T, reply string, err error) bool {
	t.Helper()
	if err != nil || strings.HasPrefix(reply, "-") {
		t.Errorf("got %s, %v", reply, err)
		return false
	}
	return true
}

func (cr crowd) countTogether(t *testing.T, each int) {
	t.Helper()
	given := make([][]int, len(cr.clients))
	var running sync.WaitGroup
	for i, c := range cr.clients {
		running.Go(func() {
			for range each {
				if reply, err := c.Do("INCR", "hits"); cr.succeeded(t, reply, err) {
					n, _ := strconv.Atoi(strings.TrimPrefix(reply, ":"))
					given[i] = append(given[i], n)
				}
			}
		})
	}
	running.Wait()
	all, sent := slices.Sorted(slices.Values(slices.Concat(given...))), each*len(cr.clients)
	last, _ := strconv.Atoi(strings.TrimPrefix(on(t, cr.clients[0], "INCRBY", "hits", "0"), ":"))
	if len(all) < sent || len(slices.Compact(slices.Clone(all))) < len(all) || last < slices.Max(all) || last > sent {
		t.Errorf("%d increments gave the counts %v, and left %d", sent, all, last)
	}
}

// lockInTurn has each client poll a re-entrant lock until it has held it several times.
func (cr crowd) lockInTurn(t *testing.T, each int) {
	t.Helper()
	var holders atomic.Int32
	var running sync.WaitGroup
	deadline := time.Now().Add(2 * time.Minute)
	for i, c := range cr.clients {
		running.Go(func() {
			for held := 0; held < each && !t.Failed(); time.Sleep(10 * time.Millisecond) {
				if cr.pollLock(t, c, strconv.Itoa(i), &holders) {
					held++
				} else if time.Now().After(deadline) {
					t.Errorf("client %d has held the lock only %d times", i, held)
				}
			}
		})
	}
	running.Wait()
}

// pollLock tries the lock once, and releases it if it was granted.
func (cr crowd) pollLock(t *testing.T, c *harness.Conn, owner string, holders *atomic.Int32) (granted bool) {
	t.Helper()
	reply, err := c.Do("EVAL", holdHash, "1", "lock", "600000", owner)
	if !cr.succeeded(t, reply, err) || reply != "$-1" {
		return false
	}
	if holders.Add(1) > 1 {
		t.Error("the lock has two holders")
	}
	time.Sleep(5 * time.Millisecond)
	holders.Add(-1)
	if reply, err = c.Do("EVAL", dropHash, "1", "lock", owner); reply != ":1" {
		t.Errorf("the holder's release got %s, %v", reply, err)
	}
	return true
}
