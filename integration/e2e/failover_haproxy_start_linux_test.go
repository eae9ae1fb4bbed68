package e2e

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// goneName does not resolve. A host name cannot begin with a hyphen, so glibc asks no name server.
const goneName = "-gone.invalid"

func startTwoProxies(t *testing.T) [3]*harness.Proxy {
	t.Helper()
	m := startMasters(t, 1)
	return [3]*harness.Proxy{startProxy(t, m), startProxy(t, m)}
}

func TestHAProxyStartsWithoutOneProxysName(t *testing.T) {
	proxies := [3]*harness.Proxy{1: startProxy(t, startMasters(t, 1))}
	_, addr := startHAProxy(t, proxies, "proxy-1:6380", goneName+":6380")
	expect(t, dial(t, addr), "+OK", acquire("held", "mine", lockTTL)...)
}

// A process without any proxy's address would refuse all clients, even after DNS has recovered.
func TestHAProxyRefusesAReloadWithoutAnyName(t *testing.T) {
	dir, addr := haproxyDir(t), freeAddr(t)
	master, err := harness.StartHAProxy(installHAProxyConfig(t, dir, haproxyConfig(t, addr, startTwoProxies(t))))
	noError(t, err)
	awaitHAProxy(t, master, addr)

	installHAProxyConfig(t, dir, haproxyConfig(t, addr, [3]*harness.Proxy{}, "proxy-1:6380", goneName+":6380", "proxy-2:6380", goneName+":6380"))
	signalReload(t, master)
	eventually(t, soon, func() error {
		return errorUnless(strings.Contains(master.Log(), "no proxy's name resolves"), "HAProxy has not refused:\n"+master.Log())
	})
	expect(t, dial(t, addr), "+OK", acquire("held", "mine", lockTTL)...)
}

// haproxyAccount returns the user of HAProxy's packages and image.
func haproxyAccount(t *testing.T) *user.User {
	t.Helper()
	account, err := user.Lookup("haproxy")
	if err != nil || os.Geteuid() != 0 {
		missing(t, "root, or the user haproxy")
	}
	return account
}

func TestHAProxyDropsItsPrivileges(t *testing.T) {
	account := haproxyAccount(t)
	master, addr := startHAProxy(t, startTwoProxies(t))
	before := dial(t, addr)
	expect(t, before, "+OK", acquire("held", "mine", lockTTL)...)
	reloadHAProxy(t, master)
	expect(t, dial(t, addr), `"mine"`, "GET", "held")

	workers := haproxyWorkers(t, master)
	if len(workers) != 2 {
		t.Fatalf("got the workers %v, want an old one and a new one", workers)
	}
	for _, pid := range workers {
		status := read(t, filepath.Join("/proc", pid, "status"))
		expectPart(t, status, fmt.Sprintf("\nUid:\t%[1]s\t%[1]s\t%[1]s\t", account.Uid))
		expectPart(t, status, fmt.Sprintf("\nGid:\t%[1]s\t%[1]s\t%[1]s\t", account.Gid))
	}
	expect(t, before, ":1", release("held", "mine")...)
}

// Before version 3.4, HAProxy lets a client of any level change maps and ACLs.
func TestHAProxysSocketIsPrivate(t *testing.T) {
	account, addr, dir := haproxyAccount(t), freeAddr(t), haproxyDir(t)
	config := haproxyConfig(t, addr, startTwoProxies(t), "version_atleast(3.4)", "version_atleast(99)")
	master, err := harness.StartHAProxy(installHAProxyConfig(t, dir, config))
	noError(t, err)
	awaitHAProxy(t, master, addr)
	expectProgram(t, 0, "600 "+account.Username, "stat", "--format", "%a %U", filepath.Join(dir, "redlock-"+addr+".sock"))
}

// HAProxy would also bind its statistics socket to the address after the comma.
func TestHAProxyRefusesAListOfClientAddresses(t *testing.T) {
	first, second, proxies := freeAddr(t), freeAddr(t), startTwoProxies(t)
	list := installHAProxyConfig(t, haproxyDir(t), haproxyConfig(t, first+","+second, proxies))
	expectProgram(t, 1, "CLIENT_ADDRESS takes one address", tool(t, "haproxy"), "-c", "-f", list)

	const bind = `bind "${CLIENT_ADDRESS}"`
	_, addr := startHAProxy(t, proxies, bind, bind+"\n    bind "+second)
	expect(t, dial(t, addr), "+OK", acquire("held", "mine", lockTTL)...)
	expect(t, dial(t, second), `"mine"`, "GET", "held")
}

// The official image starts HAProxy as the user haproxy, who owns /var/lib/haproxy there.
func TestHAProxyStartsAsItsOwnUser(t *testing.T) {
	account, addr, dir := haproxyAccount(t), freeAddr(t), haproxyDir(t)
	script := writeTestFile(t, filepath.Join(dir, "haproxy.lua"), shippedFile(t, "haproxy.lua"))
	file := installHAProxyConfig(t, dir, haproxyConfig(t, addr, startTwoProxies(t), "/etc/haproxy/haproxy.lua", script))
	expectProgram(t, 0, "", "chown", "-R", account.Username, dir)
	master, err := harness.Start(tool(t, "setpriv"), []string{
		"--reuid", account.Uid, "--regid", account.Gid, "--init-groups", "--pdeathsig", "keep", tool(t, "haproxy"), "-W", "-db", "-f", file,
	})
	noError(t, err)
	awaitHAProxy(t, master, addr)
	reloadHAProxy(t, master)
	expect(t, dial(t, addr), "+OK", acquire("held", "mine", lockTTL)...)
}

// Instances on one host differ only in their addresses, and share the script and the socket's directory.
func TestHAProxyInstancesShareAHost(t *testing.T) {
	tier.Set(t, tier.Variants)
	dir, addr, proxies := haproxyDir(t), freeAddr(t), startTwoProxies(t)
	first, err := harness.StartHAProxy(installHAProxyConfig(t, dir, haproxyConfig(t, addr, proxies)))
	noError(t, err)
	awaitHAProxy(t, first, addr)
	c := dial(t, addr)
	expect(t, c, "+PONG", "PING")
	reloadHAProxy(t, first)

	otherAddr := freeAddr(t)
	second, err := harness.StartHAProxy(installHAProxyConfig(t, dir, haproxyConfig(t, otherAddr, startTwoProxies(t))))
	noError(t, err)
	awaitHAProxy(t, second, otherAddr)
	expectFailover(t, c, proxies[0], addr)
	expect(t, dial(t, otherAddr), "+OK", acquire("held", "other", lockTTL)...)
}

// The packages' own configurations have this chroot, so operators may keep it.
func TestHAProxyFailsOverInAChroot(t *testing.T) {
	tier.Set(t, tier.Variants)
	haproxyAccount(t)
	proxies := startTwoProxies(t)
	master, addr := startHAProxy(t, proxies, "maxconn 4000", "maxconn 4000\n    chroot /var/lib/haproxy")
	c := dial(t, addr)
	expect(t, c, "+PONG", "PING")
	reloadHAProxy(t, master)
	expectFailover(t, c, proxies[0], addr)
}

// Init scripts run no master process, and reload by starting another HAProxy with -sf.
// HAProxy 2.6.12 then crashes if its statistics socket has an abstract address.
func TestHAProxyFailsOverAfterAReloadByAnInitScript(t *testing.T) {
	tier.Set(t, tier.Variants)
	addr, proxies := freeAddr(t), startTwoProxies(t)
	file := installHAProxyConfig(t, haproxyDir(t), haproxyConfig(t, addr, proxies))
	old, err := harness.Start("haproxy", []string{"-db", "-f", file})
	noError(t, err)
	awaitHAProxy(t, old, addr)
	c := dial(t, addr)
	expect(t, c, "+PONG", "PING")

	next, err := harness.Start("haproxy", []string{"-db", "-f", file, "-sf", fmt.Sprint(old.PID())})
	noError(t, err)
	t.Cleanup(next.Kill)
	eventually(t, soon, func() error {
		return errorUnless(strings.Contains(old.Log(), frontendStopped), "HAProxy has not reloaded:\n"+old.Log())
	})
	expectFailover(t, c, proxies[0], addr)
}

// expectFailover hangs the proxy of a connection, whose client must then get its lock through addr.
func expectFailover(t *testing.T, c *harness.Conn, p *harness.Proxy, addr string) {
	t.Helper()
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	noError(t, p.Suspend())
	awaitDisconnect(t, c)
	expect(t, dial(t, addr), `"mine"`, "GET", "held")
}
