package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// shippedFile returns a file of integration/deploy with the edits of an operator, which are pairs of
// a text and its replacement.
func shippedFile(t *testing.T, name string, edits ...string) string {
	t.Helper()
	text := read(t, filepath.Join("../deploy", name))
	for i := 0; i < len(edits); i += 2 {
		if n := strings.Count(text, edits[i]); n != 1 {
			t.Fatalf("%s has %q %d times, want once", name, edits[i], n)
		}
	}
	return strings.NewReplacer(edits...).Replace(text)
}

// installMasterConfig writes the shipped redis.conf with a free port, and returns its path.
func installMasterConfig(t *testing.T, password string) (file string, port int) {
	t.Helper()
	port, err := harness.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := shippedFile(t, "redis.conf", "bind 0.0.0.0", "bind 127.0.0.1", "port 6379", fmt.Sprint("port ", port),
		"/var/lib/redis", dir, "change-this-masters-password", password)
	return writeTestFile(t, filepath.Join(dir, "redis.conf"), config), port
}

func startShippedMaster(t *testing.T, password string) *harness.Redis {
	t.Helper()
	master, err := harness.StartRedisFromFile(installMasterConfig(t, password))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Kill() })
	return master
}

var settingLine = regexp.MustCompile(`(?m)^REDLOCK_.*`)

// startShippedProxy passes the environment file and the clients' password, as the systemd unit does.
// dir stands for /etc/redlock-proxy.
func startShippedProxy(t *testing.T, m masters, dir string) *harness.Proxy {
	t.Helper()
	addr, metrics := freeAddr(t), freeAddr(t)
	file := shippedFile(t, "redlock-proxy.env", "redis-1:6379,redis-2:6379,redis-3:6379", strings.Join(m.addrs(), ","),
		"0.0.0.0:6380", addr, "0.0.0.0:9479", metrics, "/etc/redlock-proxy/masters-password", filepath.Join(dir, "masters-password"))
	command := append(settingLine.FindAllString(file, -1), "REDLOCK_REQUIREPASS_FILE="+filepath.Join(dir, "password"), binary)
	p, err := harness.StartProxyAs(addr, metrics, "env", command...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Kill()
		checkLog(t, p)
	})
	if err := p.WaitReady(soon); err != nil {
		t.Fatal(err)
	}
	return p
}
