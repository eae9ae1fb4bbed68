package e2e

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// inPrivateNetwork reports whether the test runs in its own mount and network namespaces.
// Otherwise it runs the test there, with the given resolv.conf.
func inPrivateNetwork(t *testing.T, resolvConf string) bool {
	t.Helper()
	if os.Getenv("TEST_PRIVATE_NETWORK") != "" {
		return true
	}
	file := filepath.Join(t.TempDir(), "resolv.conf")
	noError(t, os.WriteFile(file, []byte(resolvConf), 0o600))
	isolated := func(command ...string) ([]byte, error) {
		const setup = `ip link set lo up && mount --bind "$0" /etc/resolv.conf && exec "$@"`
		args := []string{"--map-root-user", "--mount", "--propagation", "private", "--net", "sh", "-c", setup, file}
		cmd := exec.CommandContext(t.Context(), "unshare", slices.Concat(args, command)...)
		cmd.Env = append(os.Environ(), "TEST_PRIVATE_NETWORK=1", "TEST_PROXY_BINARY="+binary)
		return cmd.CombinedOutput()
	}
	if out, err := isolated("true"); err != nil {
		t.Skipf("no private namespaces: %v: %s", err, out)
	}
	if out, err := isolated(os.Args[0], "-test.run=^"+t.Name()+"$"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// nameServer resolves the names in .test to 127.0.0.n, where n is its value. It is silent while n is 0.
type nameServer struct {
	atomic.Int32
	delay atomic.Int64 // of each answer
	loses atomic.Bool  // the next query for an IPv4 address
}

func serveNames(t *testing.T, host string) (n *nameServer) {
	t.Helper()
	conn, err := net.ListenPacket("udp", host+":53")
	noError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	n = new(nameServer)
	go func() {
		for query := make([]byte, 2048); ; {
			_, from, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			last := byte(n.Load())
			if reply := nameReply(query, last); last != 0 && (reply[7] == 0 || !n.loses.Swap(false)) {
				time.AfterFunc(time.Duration(n.delay.Load()), func() { _, _ = conn.WriteTo(reply, from) })
			}
		}
	}()
	return n
}

func nameReply(query []byte, last byte) []byte {
	question := query[12 : 12+bytes.IndexByte(query[12:], 0)+5]
	reply := slices.Concat(query[:2], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question)
	if bytes.HasSuffix(question, []byte("\x04test\x00\x00\x01\x00\x01")) { // type A
		reply[7] = 1
		reply = append(reply, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 127, 0, 0, last)
	}
	return reply
}

func TestOneSilentNameServerIsNotNoticed(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	if !inPrivateNetwork(t, "nameserver 127.0.0.2\nnameserver 127.0.0.3\nsearch a.invalid b.invalid c.invalid\noptions ndots:5\n") {
		return
	}
	serveNames(t, "127.0.0.2")
	answer := serveNames(t, "127.0.0.3")
	answer.Store(1)
	named := func(port any) string { return fmt.Sprint("server.test:", port) }
	m, backend := startMasters(t, 3), startRedis(t)
	p := startProxyOn(t, []string{named(m[0].Port), named(m[1].Port), named(m[2].Port)}, "--data", named(backend.Port), "--lock-keys", "lock:*")
	expectPart(t, do(t, p.Addr, acquire("lock:held", "me", hourTTL)...), "+OK")
	noError(t, m[0].Restart())

	do(t, backend.Addr(), "RPUSH", "jobs", "first", "stale")
	expectPart(t, do(t, p.Addr, "BLPOP", "jobs", "1"), "first")
	_, port, _ := net.SplitHostPort(p.Addr)
	if code, out := runProxy(t, nil, "run", "--url", named(port), "lock:job", "--", "true"); code != 0 {
		t.Errorf("run: got exit code %d, want 0: %s", code, out)
	}
	waitReadmitted(t, p, m)
	waitReply(t, m, ":1", "EXISTS", "lock:held")

	// The backend fails over, and the old primary still accepts writes.
	successor := dial(t, startRedis(t).Addr())
	expect(t, successor, "+OK", "CONFIG", "SET", "bind", "127.0.0.4", "port", strconv.Itoa(backend.Port))
	expect(t, successor, ":1", "RPUSH", "jobs", "fresh")
	answer.Store(4)
	expectPart(t, do(t, p.Addr, "BLPOP", "jobs", "1"), "fresh")
}

// The resolver itself would not repeat the query within the test's time.
func TestOneLostNameQueryIsNotNoticed(t *testing.T) {
	t.Parallel()
	if !inPrivateNetwork(t, "nameserver 127.0.0.2\noptions timeout:30 attempts:1\n") {
		return
	}
	names := serveNames(t, "127.0.0.2")
	names.Store(1)
	p := startProxy(t, startMasters(t, 3), "--data", fmt.Sprint("data.test:", startRedis(t).Port), "--lock-keys", "lock:*")
	expectPart(t, do(t, p.Addr, "RPUSH", "jobs", "first"), ":1")
	names.loses.Store(true)
	expectPart(t, do(t, p.Addr, "BLPOP", "jobs", "1"), "first")
	_, port, _ := net.SplitHostPort(p.Addr)
	names.loses.Store(true)
	if code, out := runProxy(t, nil, "run", "--url", "proxy.test:"+port, "lock:job", "--", "true"); code != 0 || names.loses.Load() {
		t.Errorf("run: got exit code %d, want 0 after a lost query: %s", code, out)
	}
}

func TestSlowNameServerOnlyDelaysConnections(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	if !inPrivateNetwork(t, "nameserver 127.0.0.2\n") {
		return
	}
	names := serveNames(t, "127.0.0.2")
	names.Store(1)
	named := func(port any) string { return fmt.Sprint("server.test:", port) }
	m := startMasters(t, 3)
	addrs := []string{named(m[0].Port), named(m[1].Port), named(m[2].Port)}
	p := startProxyOn(t, addrs)
	withData := startProxyOn(t, addrs, "--data", named(startRedis(t).Port), "--lock-keys", "lock:*")
	_, port, _ := net.SplitHostPort(p.Addr)
	expectPart(t, do(t, p.Addr, acquire("lock:held", "me", hourTTL)...), "+OK")
	expectPart(t, do(t, withData.Addr, "RPUSH", "jobs", "first"), ":1")
	names.delay.Store(int64(3500 * time.Millisecond))

	expectPart(t, do(t, p.Addr, "KEYS", "*"), "lock:held")
	expectPart(t, do(t, p.Addr, "REDLOCK", "LOCKS"), "lock:held")
	expectPart(t, do(t, withData.Addr, "BLPOP", "jobs", "1"), "first")

	// The job waits in the queue long enough for a probe, and then its proxy fails.
	expectPart(t, do(t, p.Addr, acquire("lock:job", "other", "9000")...), "+OK")
	_, firstPort, _ := net.SplitHostPort(withData.Addr)
	job := fmt.Sprintf("kill -9 %d && sleep 16", withData.PID())
	runner, err := harness.Start(binary, []string{"run", "--url", named(firstPort) + "," + named(port), "--wait", "1m", "lock:job", "--", "sh", "-c", job})
	noError(t, err)
	defer runner.Kill()
	if code, err := runner.Wait(time.Minute); code != 0 || err != nil || strings.Contains(runner.Log(), "no reply") {
		t.Errorf("run: got exit code %d, %v, want 0: %s", code, err, runner.Log())
	}

	do(t, m[0].Addr(), "FLUSHALL")
	eventually(t, time.Minute, func() error {
		if got := do(t, m[0].Addr(), "EXISTS", "lock:held"); got != ":1" {
			return fmt.Errorf("the flushed master lacks the lock: %s", do(t, p.Addr, "REDLOCK", "STATUS"))
		}
		return nil
	})
	waitReadmitted(t, p, m)
}
