package e2e

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// haproxyDrainTime is the --drain-time of redlock-proxy.env.
const haproxyDrainTime = 15 * time.Second

// haproxyConfig returns the shipped configuration with the addresses of the proxies. A nil proxy keeps
// its line. edits are further pairs of a text and its replacement.
func haproxyConfig(t *testing.T, addr string, proxies [3]*harness.Proxy, edits ...string) string {
	t.Helper()
	edits = append(slices.Clone(edits), "127.0.0.1:6379", addr)
	if proxies[2] != nil {
		edits = append(edits, "# setenv PROXY_3", "setenv PROXY_3")
	}
	for i, p := range proxies {
		if p != nil {
			_, port, _ := net.SplitHostPort(p.Metrics)
			edits = append(edits, fmt.Sprintf("proxy-%d:6380 port 9479", i+1), p.Addr+" port "+port)
		}
	}
	return shippedFile(t, "haproxy.cfg", edits...)
}

// haproxyDir returns a directory that, unlike t.TempDir, the user haproxy can enter. Its path is
// short enough for a socket.
func haproxyDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "haproxy")
	noError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	noError(t, os.Chmod(dir, 0o755))
	return dir
}

// installHAProxyConfig writes the configuration to dir, and returns its path.
func installHAProxyConfig(t *testing.T, dir, config string) string {
	t.Helper()
	tool(t, "haproxy")
	file, err := harness.WriteHAProxyConfig(dir, "../deploy", config)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// startHAProxy runs the result of [haproxyConfig], and returns the address for clients.
func startHAProxy(t *testing.T, proxies [3]*harness.Proxy, edits ...string) (*harness.Process, string) {
	t.Helper()
	addr := freeAddr(t)
	process, err := harness.StartHAProxy(installHAProxyConfig(t, haproxyDir(t), haproxyConfig(t, addr, proxies, edits...)))
	if err != nil {
		t.Fatal(err)
	}
	awaitHAProxy(t, process, addr)
	return process, addr
}

// awaitHAProxy waits until HAProxy passes on a command, and stops it at the end of the test.
func awaitHAProxy(t *testing.T, process *harness.Process, addr string) {
	t.Helper()
	t.Cleanup(process.Kill)
	if err := harness.Eventually(soon, func() error { _, err := harness.Do(addr, "PING"); return err }); err != nil {
		t.Fatalf("%v\n%s", err, process.Log())
	}
}

func awaitHTTPStatus(t *testing.T, p *harness.Proxy, path string, want int) {
	t.Helper()
	eventually(t, soon, func() error {
		if code, body, err := p.Get(path); code != want {
			return fmt.Errorf("%s: got %d %q, %v; want %d", path, code, body, err, want)
		}
		return nil
	})
}

// HAProxy's master process keeps its variables through a reload.
func TestHAProxyForgetsARemovedProxy(t *testing.T) {
	config := shippedFile(t, "haproxy.cfg", "proxy-1:6380", "127.0.0.1:6380", "proxy-2:6380", "127.0.0.1:6381")
	check := exec.Command("haproxy", "-c", "-f", installHAProxyConfig(t, haproxyDir(t), config))
	check.Env = append(check.Environ(), "PROXY_3=127.0.0.1:6382 invalid-option")
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("HAProxy has read the earlier value of PROXY_3: %v\n%s", err, out)
	}
}

func TestHAProxyConfiguration(t *testing.T) {
	tier.Set(t, tier.Timing) // health checks must precede the end of a drain
	t.Run("one active proxy", func(t *testing.T) { checkHAProxy(t) })
	t.Run("spread clients", func(t *testing.T) { checkHAProxy(t, "balance first", "balance leastconn") })
}

func checkHAProxy(t *testing.T, edits ...string) {
	m, backend := startMasters(t, 3), startRedis(t)
	var proxies [3]*harness.Proxy
	for i := range proxies {
		proxies[i] = startProxy(t, m, "--drain-time", haproxyDrainTime.String(), "--data", backend.Addr(), "--lock-keys", "held,rolling:*")
	}
	haproxy, addr := startHAProxy(t, proxies, edits...)
	expect(t, dial(t, addr), "+OK", acquire("held", "mine", lockTTL)...)

	callers := startRollers(t, addr)
	proxies[0].Signal(syscall.SIGTERM)
	awaitHTTPStatus(t, proxies[0], "/readyz?any", http.StatusServiceUnavailable)
	if code, err := proxies[0].Wait(haproxyDrainTime + soon); code != 0 || err != nil {
		t.Errorf("drain: exit code %d, %v", code, err)
	}
	callers.finish(t)

	proxies[1].Kill()
	for range 4 { // before the health check notices
		expect(t, dial(t, addr), "$-1", acquire("held", "rival", lockTTL)...)
	}
	expect(t, dial(t, addr), ":1", release("held", "mine")...)

	cache := dial(t, addr)
	expect(t, cache, "$-1", "GET", "cached")
	m[0].Kill()
	m[1].Kill()
	eventually(t, soon, func() error {
		if log := haproxy.Log(); !strings.Contains(log, "'locks' has no server available") {
			return fmt.Errorf("HAProxy has not noticed the lost quorum:\n%s", log)
		}
		return nil
	})
	awaitHTTPStatus(t, proxies[2], "/readyz?any", http.StatusOK)
	expect(t, dial(t, addr), "+OK", "SET", "cached", "value")
	expect(t, cache, "*-1", "BLPOP", "jobs", "5") // outlasts the checks that would close the connection
	backend.Kill()
	awaitHTTPStatus(t, proxies[2], "/readyz?any", http.StatusServiceUnavailable)
}
