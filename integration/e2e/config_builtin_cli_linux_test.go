package e2e

import (
	"net"
	"strings"
	"testing"
)

func TestBuiltInCLIWaitsForSlowReplies(t *testing.T) {
	t.Parallel()
	url, cli := "redis://"+startProxy(t, nil).Addr, aliasOfProxy(t, "redis-cli")
	expectProgram(t, 0, "OK", cli, append([]string{"-u", url}, acquire("held", "mine", "600000")...)...)
	for _, command := range []string{"redlock lock held rival 1000 wait 2500", "-n 1 blpop jobs 2.5"} {
		if out := expectProgram(t, 0, "", cli, strings.Fields("-e -u "+url+" "+command)...); out != "\n" {
			t.Errorf("%s: got %q, want a null reply", command, out)
		}
	}
}

func TestBuiltInCLIEndsIfTheServerHangs(t *testing.T) {
	t.Parallel()
	p, cli := startProxy(t, nil), aliasOfProxy(t, "redis-cli")
	if err := p.Suspend(); err != nil {
		t.Fatal(err)
	}
	defer p.Thaw()
	for _, check := range []string{"ping", "--raw incr ping", "-a hush info"} {
		process := startApp(t, nil, cli, strings.Fields("-u redis://"+p.Addr+" "+check)...)
		if code, err := process.Wait(soon); code != 1 || !strings.Contains(process.Log(), "timeout") {
			t.Errorf("%s: got exit code %d, %v, %q; want a timeout", check, code, err, process.Log())
		}
	}
}

func TestBuiltInCLIShowsWhyItWasRefused(t *testing.T) {
	r := startRedis(t)
	expect(t, dial(t, r.Addr()), "+OK", "CONFIG", "SET", "maxclients", "1")
	expectProgram(t, 1, "max number of clients", aliasOfProxy(t, "redis-cli"), "-e", "-u", "redis://"+r.Addr(), "get", "key")
}

func TestBuiltInCLITakesUnencodedPasswordsInURLs(t *testing.T) {
	builtIn := aliasOfProxy(t, "redis-cli")
	for _, password := range []string{"c2Vj/cmV0+Zg==", "/c2Vj", "12/34", "a?b#c"} {
		addr := startProxy(t, nil, "--requirepass", password).Addr
		for _, cli := range []string{"redis-cli", builtIn} {
			for _, user := range []string{"", "default:"} {
				expectProgram(t, 0, " db=2 ", cli, "-e", "-u", "redis://"+user+password+"@"+addr+"/2", "client", "info")
			}
		}
	}
}

// docker run IMAGE redis-cli passes that name to the entry point.
func TestEntryPointRunsTheBuiltInCLI(t *testing.T) {
	_, port, _ := net.SplitHostPort(startProxy(t, nil).Addr)
	for _, name := range []string{"redis-cli", "/usr/local/bin/valkey-cli"} {
		expectProgram(t, 0, "PONG", binary, name, "-p", port, "ping")
	}
}
