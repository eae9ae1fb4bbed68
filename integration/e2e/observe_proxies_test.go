package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const onlyReadyProxy = "This is the only ready proxy"

// proxyName is what the other proxies call p.
func proxyName(t *testing.T, p *harness.Proxy) string {
	t.Helper()
	host, err := os.Hostname()
	noError(t, err)
	_, port, _ := net.SplitHostPort(p.Addr)
	return net.JoinHostPort(host, port)
}

func statusText(t *testing.T, p *harness.Proxy) func() string {
	return func() string { return do(t, p.Addr, "REDLOCK", "STATUS") }
}

// awaitStopProxy asks until the output has a text. Every answer with that text must have the exit
// code, and so must every earlier one unless the code is 0.
func awaitStopProxy(t *testing.T, p *harness.Proxy, code int, text string, flags ...string) {
	t.Helper()
	eventually(t, 2*soon, func() error {
		got, output := runProxy(t, nil, append([]string{"healthcheck", "--ok-to-stop-proxy", "--ok-to-stop-timeout", "0", "--address", p.Addr}, flags...)...)
		found := strings.Contains(output, text)
		if got != code && (found || code != 0) {
			t.Fatalf("got the exit code %d and %q, want %d and %q", got, output, code, text)
		}
		return errorUnless(found, fmt.Sprintf("want %q in %q", text, output))
	})
}

func TestStatusListsTheProxies(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	a := startProxy(t, m)
	wantText(t, statusText(t, a), "Nothing to do.", onlyReadyProxy, proxyName(t, a)+" ready")
	awaitStopProxy(t, a, 1, onlyReadyProxy)
	wantOKToStop(t, a)
	awaitReplyParts(t, a, "INFO redlock", `findings:quorum=ok\r`)
	if status := statusText(t, a)(); strings.Count(status, "OK to stop") != 1 {
		t.Errorf("only the masters' answer may say \"OK to stop\": %s", status)
	}

	b := startProxy(t, m, "--drain-time", "1h")
	for range 3 {
		expect(t, dial(t, b.Addr), "+OK", "SELECT", "3")
	}
	version := submatch(`redlock_version:([^\\]+)`, do(t, a.Addr, "INFO", "redlock"))
	wantText(t, statusText(t, a), proxyName(t, b)+" ready "+version+" 3 ")
	awaitStopProxy(t, a, 0, proxyName(t, a)+" says: This proxy may be stopped: "+proxyName(t, b)+" can take over.")
	wantText(t, pageOf(a), proxyName(t, b)+"</th>", "This proxy may be stopped")

	b.Signal(syscall.SIGSTOP)
	wantText(t, statusText(t, a), "INCOMPLETE")
	awaitStopProxy(t, a, 1, "no other proxy has answered")
	if info := do(t, a.Addr, "INFO", "everything"); strings.Contains(info, "ok_to_stop_proxy") {
		t.Errorf("an ordinary INFO waits for the other proxies: %s", info)
	}

	b.Thaw()
	b.Signal(syscall.SIGTERM)
	wantText(t, statusText(t, a), proxyName(t, b)+" draining")
	awaitStopProxy(t, a, 1, onlyReadyProxy)
	awaitStopProxy(t, b, 0, proxyName(t, a)+" can take over")

	m[0].Kill()
	m[1].Kill()
	wantText(t, statusText(t, a), proxyName(t, a)+" unready", "INCOMPLETE")
	awaitStopProxy(t, b, 1, "no other proxy has answered")
}

func TestProxiesThatCannotTakeOver(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	shop := append(dataBackendFlags(backend), "--application", "shop")
	a := startProxy(t, m, append([]string{"--sentinel-listen", freeAddr(t)}, shop...)...)
	startProxy(t, m, append(dataBackendFlags(backend), "--application", "billing")...)
	startProxy(t, m, shop...)
	stranger := startUnreadyProxy(t, m.addrs(), "--quorum-name", "other")
	wantText(t, statusText(t, a), "cannot take over: it has another --application", proxyName(t, stranger)+" unready")
	awaitStopProxy(t, a, 1, `it does not serve the Sentinel name "mymaster"`)
}

func TestProxyWithoutAPlainPortCannotTakeOver(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	plain := startProxy(t, m)
	socket := filepath.Join(t.TempDir(), "s")
	other, err := harness.Start(binary, []string{"--listen", "off", "--unixsocket", socket, "--masters", strings.Join(m.addrs(), ",")})
	noError(t, err)
	t.Cleanup(other.Kill)
	awaitStopProxy(t, plain, 1, "it does not serve TCP without TLS")
}

func TestProxiesOfTheLastReleaseAreListed(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m, program := startMasters(t, 3), releasedBinary(t, harness.LastRelease)
	old := startReady(t, program, m)
	p := startProxy(t, m)
	wantText(t, statusText(t, p), proxyName(t, old)+" ready "+harness.LastVersion)
	wantText(t, statusText(t, old), proxyName(t, p)+" ready")
	for _, each := range []*harness.Proxy{p, old} {
		awaitReplyParts(t, each, "REDLOCK STATUS", "This proxy may be stopped")
		awaitStopProxy(t, each, 0, "can take over")
	}
}

func TestStopProxyNeedsTheRightToReadStatus(t *testing.T) {
	t.Parallel()
	rules := writeTestFile(t, filepath.Join(t.TempDir(), "acl"), "user ops on >secret +info +redlock|status\nuser app on >secret ~* +info\n")
	p := startProxy(t, startMasters(t, 3), "--aclfile", rules)
	awaitStopProxy(t, p, 1, onlyReadyProxy, "--user", "ops", "--requirepass", "secret")
	awaitStopProxy(t, p, 1, "grant the user +redlock|status", "--user", "app", "--requirepass", "secret")
}

// TestHostsRebootInTurn follows the manual on the shipped files. Each reboot begins as soon as
// the command allows it, and HAProxy must then have a proxy for new connections.
func TestHostsRebootInTurn(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	const password, mastersPassword = "secret", "other-secret"
	dir := t.TempDir()
	passwordFile := writeTestFile(t, filepath.Join(dir, "password"), password)
	writeTestFile(t, filepath.Join(dir, "masters-password"), mastersPassword)
	m := masters{startShippedMaster(t, mastersPassword), startShippedMaster(t, mastersPassword), startShippedMaster(t, mastersPassword)}
	proxies := []*harness.Proxy{startShippedProxy(t, m, dir), startShippedProxy(t, m, dir)}
	_, balancer := startHAProxy(t, [3]*harness.Proxy{proxies[0], proxies[1]})
	send := func(want string, command ...string) {
		t.Helper()
		c := dial(t, balancer)
		expect(t, c, "+OK", "AUTH", password)
		expect(t, c, want, command...)
	}
	send("+OK", "SET", "held", "mine", "NX", "EX", "600")
	for i, p := range proxies {
		runDocumented(t, "redlock-proxy healthcheck --ok-to-stop --ok-to-stop-proxy --address "+p.Addr+" --requirepass-file "+passwordFile, nil)
		p.Kill()
		noError(t, m[i].Stop())
		send("$-1", "SET", "held", "rival", "NX", "EX", "600")
		awaitStopProxy(t, proxies[1-i], 1, onlyReadyProxy, "--requirepass-file", passwordFile)
		noError(t, m[i].Start())
		again, err := p.Again()
		noError(t, err)
		t.Cleanup(again.Kill)
		proxies[i] = again
	}
	send(":1", "DELEX", "held", "IFEQ", "mine")
}
