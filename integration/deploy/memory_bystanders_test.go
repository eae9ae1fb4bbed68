package deploy

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	holderTTL   = "10000"
	renewScript = "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) else return 0 end"
)

// probeTimeout is that of the chart's liveness probe. It is longer in a guest of the package vm, where
// the proxy shares one slow processor with its masters and all clients.
func probeTimeout() time.Duration {
	if os.Getenv("TEST_IN_GUEST") != "" {
		return 4 * time.Second
	}
	return 2 * time.Second
}

// bystanders are a holder that renews its lock and a reader of a small value, each on its own
// connection, and a liveness probe.
type bystanders struct {
	proxy          limitedProxy
	holder, reader *harness.Conn
	backendMayHang bool // see [loadTest]

	stop    chan struct{}
	running sync.WaitGroup
	// Each belongs to its goroutine until that has ended.
	renewals, reads, probes calls
}

// calls summarizes a repeated call.
type calls struct {
	slowest time.Duration
	failed  int
	first   error
}

func (c calls) String() string {
	return fmt.Sprintf("slowest %v, %d failed", c.slowest.Round(time.Millisecond), c.failed)
}

func startBystanders(t *testing.T, p limitedProxy) *bystanders {
	t.Helper()
	dial := func() *harness.Conn {
		c, err := harness.Dial(p.Addr)
		must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	b := &bystanders{proxy: p, holder: dial(), reader: dial(), stop: make(chan struct{})}
	must(t, expect(b.holder, "+OK", "SET", "lock:held", "me", "NX", "PX", holderTTL))
	must(t, expect(b.reader, "+OK", "SET", "small", "value"))
	b.running.Go(func() { b.repeat(b.read, &b.reads) })
	b.running.Go(func() { b.repeat(b.renew, &b.renewals) })
	b.running.Go(func() { b.repeat(b.probe, &b.probes) })
	return b
}

func expect(c *harness.Conn, want string, command ...string) error {
	if got, err := c.Do(command...); err != nil || got != want {
		return fmt.Errorf("%s: got %.200q, %v; want %q", command[0], got, err, want)
	}
	return nil
}

func (b *bystanders) renew() error {
	return expect(b.holder, ":1", "EVAL", renewScript, "1", "lock:held", "me", holderTTL)
}

func (b *bystanders) read() error { return expect(b.reader, `"value"`, "GET", "small") }

// awaitAlone waits until the proxy has finished with the closed connections of a load. Their
// commands still run, which takes minutes in a guest of the package vm. So may the backend's.
func (b *bystanders) awaitAlone(t *testing.T) {
	t.Helper()
	const own = 3 // the holder, the reader, and the connection that asks
	must(t, harness.Eventually(5*time.Minute, func() error {
		clients, err := harness.Do(b.proxy.Addr, "CLIENT", "LIST")
		if n := strings.Count(clients, "laddr="); err != nil || n > own {
			return fmt.Errorf("%d clients remain (%v)", n, err)
		}
		return nil
	}))
	if b.backendMayHang {
		must(t, harness.Eventually(time.Minute, func() error {
			if got, err := harness.Do(b.proxy.Addr, "GET", "small"); got != `"value"` {
				return fmt.Errorf("the backend still hangs: %s, %v", got, err)
			}
			return nil
		}))
	}
}

func (b *bystanders) probe() error {
	if code, _, err := b.proxy.Get("/healthz"); err != nil || code != http.StatusOK {
		return fmt.Errorf("/healthz: got %d, %v", code, err)
	}
	return nil
}

func (b *bystanders) repeat(call func() error, result *calls) {
	for {
		select {
		case <-b.stop:
			return
		case <-time.After(100 * time.Millisecond):
		}
		began := time.Now()
		if err := call(); err != nil {
			if result.failed++; result.first == nil {
				result.first = err
			}
		}
		result.slowest = max(result.slowest, time.Since(began))
	}
}

// check stops the bystanders. A renewal may have got an error, but the lock must never have expired.
func (b *bystanders) check(t *testing.T) {
	close(b.stop)
	b.running.Wait()
	t.Logf("renewals: %v; reads: %v; probes: %v", b.renewals, b.reads, b.probes)
	backendHung := b.backendMayHang && strings.Contains(b.proxy.Log(), "not responding")
	if b.reads.failed > 0 && !backendHung {
		t.Errorf("reads of a small value have failed: %v, %v", b.reads, b.reads.first)
	}
	if err := harness.Eventually(10*time.Second, b.renew); err != nil {
		t.Errorf("the holder has lost its lock: %v; its first error: %v", err, b.renewals.first)
	}
	if b.probes.failed > 0 || b.probes.slowest > probeTimeout() {
		t.Errorf("the liveness probe has failed: %v, %v", b.probes, b.probes.first)
	}
}
