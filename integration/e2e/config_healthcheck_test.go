package e2e

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// aliasOfProxy links a name to the program, as the image does.
func aliasOfProxy(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.Symlink(binary, path); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestBuiltInCLITakesURLsAndSockets(t *testing.T) {
	path, builtIn := socketPath(t), aliasOfProxy(t, "valkey-cli")
	addr := startProxy(t, nil, "--unixsocket", path, "--requirepass", "hush/").Addr
	for _, cli := range []string{"redis-cli", builtIn} {
		for flags, want := range map[string]string{
			"-u redis://" + addr:                            "NOAUTH",
			"-u redis://hush%2F@" + addr:                    " db=0 ",
			"-u redis://default:hush%2F@" + addr + "/2":     " db=2 ",
			"-u redis://other:hush%2F@" + addr:              "WRONGPASS",
			"-u redis://wrong@" + addr + "/2 -n 3 -a hush/": " db=3 ",
			"-a hush/ -u redis://" + addr + " -s " + path:   " addr=" + path,
		} {
			expectProgram(t, 0, want, cli, strings.Fields(flags+" client info")...)
		}
	}
	for _, url := range []string{"hush", "redis:hush", "http://:hush@" + addr, "redis://:hush%zz@" + addr} {
		if out := expectProgram(t, 1, "-u takes a URL", builtIn, "-s", path, "-u", url, "ping"); strings.Contains(out, "hush") {
			t.Errorf("the password is in %q", out)
		}
	}
}

// startNamedTLSProxy serves only TLS, with a certificate for the server proxy.test and nothing else.
func startNamedTLSProxy(t *testing.T, expiry time.Time, extra ...string) (caFile, port string, flags []string) {
	t.Helper()
	ca, err := harness.NewAuthority(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	ca.ServerNameOnly = true
	pair, err := ca.Issue("proxy.test", expiry)
	if err != nil {
		t.Fatal(err)
	}
	free, err := harness.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	port = strconv.Itoa(free)
	flags = []string{"--listen", "off", "--tls-port", port, "--tls-cert-file", pair.Cert, "--tls-key-file", pair.Key,
		"--tls-ca-cert-file", ca.File, "--tls-auth-clients", "optional", "--requirepass", "hush"}
	startUntilReady(t, append(extra, flags...)...)
	return ca.File, port, flags
}

func TestBuiltInCLISkipsOnlyTheHostName(t *testing.T) {
	ca, port, _ := startNamedTLSProxy(t, time.Now().Add(time.Hour))
	otherCA, expiredPort, _ := startNamedTLSProxy(t, time.Now().Add(-time.Hour))
	ping := func(cli string, code int, want, flags string) {
		t.Helper()
		expectProgram(t, code, want, cli, strings.Fields("-a hush -p "+port+" "+flags+" ping")...)
	}
	builtIn := aliasOfProxy(t, "redis-cli")
	for _, cli := range []string{"redis-cli", builtIn} {
		ping(cli, 0, "PONG", "--tls --cacert "+ca)
		ping(cli, 0, "PONG", "-u rediss://localhost:"+port+" --cacert "+ca)
		ping(cli, 0, "PONG", "--tls --sni proxy.test --cacert "+ca)
		ping(cli, 1, "certificate", "--tls")
		ping(cli, 1, "certificate", "--tls --cacert "+otherCA)
		ping(cli, 1, "certificate", "--tls --cacert "+otherCA+" -p "+expiredPort)
	}
	ping(builtIn, 1, "not other.test", "--tls --sni other.test --cacert "+ca)
	ping(builtIn, 1, "IP SANs", "--tls -h 0.0.0.0 --cacert "+ca) // reaches the same proxy, but is not a loopback address
	expectProgram(t, 69, "IP SANs", binary, "run", "--url", "rediss://127.0.0.1:"+port, "--tls-ca-cert-file", ca, "job", "--", "true")
}

func TestHealthcheckWithAServerOnlyCertificate(t *testing.T) {
	t.Parallel()
	_, _, flags := startNamedTLSProxy(t, time.Now().Add(time.Hour), "--masters", strings.Join(startMasters(t, 3).addrs(), ","))
	expectProgram(t, 0, "", binary, append(flags, "healthcheck")...)
	expectProgram(t, 1, "WRONGPASS", binary, append(flags, "healthcheck", "--requirepass", "wrong")...)
	expectProgram(t, 0, "", binary, append(flags, "healthcheck", "--ok-to-stop", "--ok-to-stop-timeout", soon.String())...)
}

// In a container, the check reads the proxy's command line, in which the password is masked.
func TestHealthcheckWithoutThePasswordIsNoFailure(t *testing.T) {
	t.Parallel()
	p := startProxy(t, nil, "--requirepass", "hush")
	failures := func() string {
		return expectProgram(t, 0, "failures and rejections", "redis-cli", "-u", "redis://hush@"+p.Addr, "redlock", "failures")
	}
	before := failures()
	expectProgram(t, 0, "", binary, "--listen", p.Addr, "--requirepass", "****", "healthcheck")
	if after := failures(); after != before {
		t.Errorf("the check has changed the failures from %s to %s", before, after)
	}
}
