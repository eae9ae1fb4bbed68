package e2e

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// sectionCode returns the lines of all code blocks in a section of a document.
func sectionCode(t *testing.T, path, section string) (lines []string) {
	t.Helper()
	for _, b := range blocksOf(t, path) {
		if b.section == section {
			lines = append(lines, b.lines...)
		}
	}
	if len(lines) == 0 {
		t.Fatalf("%s has no code under %q", path, section)
	}
	return lines
}

// runDocumented runs redis-cli, whose output must be want, or a subcommand of the proxy, which must succeed.
func runDocumented(t *testing.T, command string, want []string, env ...string) {
	t.Helper()
	words := strings.Fields(command)
	var cmd *exec.Cmd
	switch words[0] {
	case "redis-cli":
		cmd = exec.CommandContext(t.Context(), "redis-cli", append([]string{"--no-raw"}, words[1:]...)...)
	case "redlock-proxy":
		cmd = exec.CommandContext(t.Context(), binary, words[1:]...)
	default:
		t.Fatalf("this test cannot run %q", command)
	}
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	got := strings.TrimSpace(string(out))
	if err != nil || words[0] == "redis-cli" && got != strings.Join(want, "\n") {
		t.Fatalf("%s: got %q, %v; want %q", command, got, err, want)
	}
	t.Logf("%s: %s", command, got)
}

// cliAddress returns the options with which redis-cli reaches a proxy.
func cliAddress(t *testing.T, p *harness.Proxy) string {
	t.Helper()
	host, port, err := net.SplitHostPort(p.Addr)
	if err != nil {
		t.Fatal(err)
	}
	return "-h " + host + " -p " + port
}

// TestTheReadmesThreeMasters runs the README's example of a stopped master, on free ports.
func TestTheReadmesThreeMasters(t *testing.T) {
	t.Parallel()
	var ports []string
	for _, port := range []string{"7001", "7002", "7003"} {
		free, err := harness.FreePort()
		if err != nil {
			t.Fatal(err)
		}
		ports = append(ports, port, strconv.Itoa(free))
	}
	code := strings.NewReplacer(ports...).Replace(strings.Join(sectionCode(t, "../../README.md", "Use real masters"), "\n"))
	loop, rest, _ := strings.Cut(code, "\ndone\n")
	startMastersByLoop(t, loop+"\ndone")

	var proxies []string // pairs of a documented and an actual address
	forEachCommand(strings.Split(rest, "\n"), func(command string, want []string) {
		if !isStart(command) {
			runDocumented(t, strings.NewReplacer(proxies...).Replace(command), want)
			return
		}
		port, flags := "6380", startFlags(command)
		if i := slices.Index(flags, "--listen"); i >= 0 {
			port = flags[i+1]
			flags = slices.Delete(flags, i, i+2)
		}
		p := startProxyOn(t, nil, flags...)
		wantOKToStop(t, p)
		proxies = append(proxies, "-p "+port+" ", cliAddress(t, p)+" ")
	})
}

// startMastersByLoop runs a shell loop that starts daemons, and stops those that outlive the test.
// It reaches them through Unix sockets, because another test may get the port of a stopped one.
func startMastersByLoop(t *testing.T, loop string) {
	t.Helper()
	dir := t.TempDir()
	shell := func(script string) {
		cmd := exec.Command("bash", "-euc", script)
		cmd.Env = append(os.Environ(), "TMPDIR="+dir)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
	}
	t.Cleanup(func() {
		shell(`for dir in "$TMPDIR"/*; do cd "$dir"; [ ! -S socket ] || redis-cli -s socket shutdown nosave; done`)
	})
	shell(`redis-server() { command redis-server "$@" --unixsocket socket --pidfile pid; }` + "\n" + loop)
}
