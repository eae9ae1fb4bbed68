package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/sample"
)

const (
	runbookPassword        = "clients-secret"
	runbookMastersPassword = "masters-secret"
)

// A runbookSite has the masters and proxies of the runbooks, on the shipped files. It runs their commands
// in bash, changes only addresses and directories in them, and stands in for ssh and systemd.
type runbookSite struct {
	t       *testing.T
	masters map[string]*harness.Redis // by host name
	proxies []*proxyHost
	exports string   // the export commands that have run so far
	remote  []string // the systemctl commands that have run, each with its host
}

// A proxyHost is a machine with the package.
type proxyHost struct {
	*harness.Proxy
	name    string
	etc     string // stands for /etc/redlock-proxy
	tlsPort string
}

// startRunbookSite starts three masters and two proxies, and waits until a master may be stopped.
func startRunbookSite(t *testing.T) *runbookSite {
	t.Helper()
	s := &runbookSite{t: t, masters: map[string]*harness.Redis{}}
	var members []string
	for _, name := range []string{"redis-1", "redis-2", "redis-3"} {
		s.masters[name] = startShippedMaster(t, runbookMastersPassword)
		members = append(members, s.masters[name].Addr())
	}
	for _, name := range []string{"proxy-1", "proxy-2"} {
		h := &proxyHost{name: name, etc: t.TempDir(), tlsPort: portOfAddr(t, freeAddr(t))}
		h.Proxy = &harness.Proxy{Addr: freeAddr(t), Metrics: freeAddr(t)}
		writeFile(t, h.path("password"), runbookPassword)
		writeFile(t, h.path("masters-password"), runbookMastersPassword)
		writeFile(t, h.path("env"), shippedFile(t, "redlock-proxy.env",
			"redis-1:6379,redis-2:6379,redis-3:6379", strings.Join(members, ","), "0.0.0.0:6380", h.Addr, "0.0.0.0:9479", h.Metrics))
		s.proxies = append(s.proxies, h)
		s.startProxy(h)
		noError(t, h.WaitReady(soon))
	}
	s.awaitOKToStop()
	return s
}

func (h *proxyHost) path(name string) string { return filepath.Join(h.etc, name) }

func portOfAddr(t *testing.T, addr string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	noError(t, err)
	return port
}

var unitSetting = regexp.MustCompile(`(?m)^(?:Environment=)?(REDLOCK_.*)`)

// startProxy does what systemd does: it copies the credential, and lets the environment file override the unit.
func (s *runbookSite) startProxy(h *proxyHost) {
	t := s.t
	t.Helper()
	credentials := t.TempDir()
	writeFile(t, filepath.Join(credentials, "password"), read(t, h.path("password")))
	local := strings.NewReplacer("/run/credentials/%n", credentials, "/etc/redlock-proxy", h.etc, "TLS_PORT=6390", "TLS_PORT="+h.tlsPort)
	var command []string
	for _, m := range unitSetting.FindAllStringSubmatch(shippedFile(t, "redlock-proxy.service")+read(t, h.path("env")), -1) {
		command = append(command, local.Replace(m[1]))
	}
	p, err := harness.StartProxyAs(h.Addr, h.Metrics, "env", append(command, binary)...)
	noError(t, err)
	t.Cleanup(func() {
		p.Kill()
		checkLog(t, p)
	})
	h.Proxy = p
}

// addSettings appends lines to every proxy's environment file.
func (s *runbookSite) addSettings(lines string) {
	for _, h := range s.proxies {
		writeFile(s.t, h.path("env"), read(s.t, h.path("env"))+lines+"\n")
	}
}

// restartWithoutDraining applies new settings while there are no clients.
func (s *runbookSite) restartWithoutDraining() {
	for _, h := range s.proxies {
		h.Kill()
		s.startProxy(h)
		noError(s.t, h.WaitReady(soon))
	}
}

func (s *runbookSite) awaitOKToStop() {
	s.t.Helper()
	h := s.proxies[0]
	runDocumented(s.t, "redlock-proxy healthcheck --ok-to-stop --address "+h.Addr+" --requirepass-file "+h.path("password"), nil)
}

// systemctl carries out a command such as "redis-1 systemctl restart redis-server".
func (s *runbookSite) systemctl(request string) {
	t := s.t
	t.Helper()
	s.remote = append(s.remote, request)
	host, command, _ := strings.Cut(request, " ")
	if master := s.masters[host]; master != nil && command == "systemctl restart redis-server" {
		noError(t, master.Stop())
		noError(t, master.Start())
		return
	}
	for _, h := range s.proxies {
		switch request {
		case h.name + " systemctl reload redlock-proxy":
			h.Signal(syscall.SIGHUP)
			return
		case h.name + " systemctl restart redlock-proxy":
			h.Signal(syscall.SIGTERM)
			_, err := h.Wait(time.Minute)
			noError(t, err)
			s.startProxy(h)
			return
		}
	}
	t.Fatalf("this test cannot run %q", request)
}

// runbookShell makes redis-cli print as on a terminal. Its ssh sends a request to file 3, and waits for file 4.
const runbookShell = `
redis-cli() { command redis-cli --no-raw "$@"; }
redlock-proxy() { "$PROXY_BINARY" "$@"; }
ssh() { echo "$*" >&3 && read -r _ <&4; }
systemctl() { ssh "$THIS_HOST" systemctl "$@"; }
declare -A address
`

// localize replaces the documented addresses, directory and group in a script for the host h.
func (s *runbookSite) localize(h *proxyHost, script string) string {
	pairs := []string{
		"/etc/redlock-proxy", h.etc, "-g redlock-proxy", "-g " + strconv.Itoa(os.Getgid()),
		"-p 6380", cliAddress(s.t, h.Proxy), "-p 6390", "-p " + h.tlsPort, "$host:6380", "${address[$host]}",
	}
	addresses := ""
	for _, p := range s.proxies {
		pairs = append(pairs, p.name+":6380", p.Addr, p.name+":9479", p.Metrics)
		addresses += fmt.Sprintf("address[%s]=%s\n", p.name, p.Addr)
	}
	for name, master := range s.masters {
		pairs = append(pairs, name+":6379", master.Addr(), "-h "+name, "-p "+strconv.Itoa(master.Port))
	}
	return addresses + strings.NewReplacer(pairs...).Replace(script)
}

// withDocumentedNames is the reverse of localize, for the addresses in a command's output.
func (s *runbookSite) withDocumentedNames(output string) string {
	rename := func(addr, name string) {
		output = regexp.MustCompile(`[\w.-]+:`+portOfAddr(s.t, addr)+`\b`).ReplaceAllString(output, name)
	}
	for _, p := range s.proxies {
		rename(p.Addr, p.name+":6380")
	}
	for name, master := range s.masters {
		rename(master.Addr(), name+":6379")
	}
	return output
}

// shell runs a script on the host h, and returns its output. The script must succeed and get no error reply.
func (s *runbookSite) shell(h *proxyHost, script string) string {
	t := s.t
	t.Helper()
	requests, requestWriter, err := os.Pipe()
	noError(t, err)
	replyReader, replies, err := os.Pipe()
	noError(t, err)
	defer func() { _, _ = requests.Close(), replies.Close() }()

	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "bash", "-c", runbookShell+s.localize(h, s.exports+script))
	cmd.Dir = h.etc
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PROXY_BINARY=" + binary, "THIS_HOST=" + h.name}
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &out, &out, []*os.File{requestWriter, replyReader}
	err = cmd.Start()
	_, _ = requestWriter.Close(), replyReader.Close()
	noError(t, err)
	for lines := bufio.NewScanner(requests); lines.Scan(); {
		s.systemctl(lines.Text())
		_, err := fmt.Fprintln(replies)
		noError(t, err)
	}
	err = cmd.Wait()
	output := s.withDocumentedNames(out.String())
	t.Logf("%s$ %s\n%s", h.name, script, output)
	if err != nil || strings.Contains(output, "(error)") || strings.Contains(output, "AUTH failed") {
		t.Fatalf("the command has failed: %v", err)
	}
	if strings.HasPrefix(script, "export ") {
		s.exports += script + "\n"
	}
	return output
}

// play runs a block on the host h. If its commands have prompts, they must print what the block shows.
func (s *runbookSite) play(h *proxyHost, b block) {
	s.t.Helper()
	if !strings.HasPrefix(b.lines[0], "$ ") {
		s.shell(h, b.script())
		return
	}
	forEachCommand(b.lines, func(command string, want []string) {
		if got := progressReport.ReplaceAllString(s.shell(h, command), ""); !sample.Matches(got, want, varyingOutput) {
			s.t.Fatalf("the manual shows:\n%s", strings.Join(want, "\n"))
		}
	})
}

// varyingOutput matches times, client addresses, token hashes, server versions and durations.
var varyingOutput = regexp.MustCompile(`\S+T\S+Z|\d+(\.\d+){3}:\d+|\b[0-9a-f]{8}\b|(Redis|Valkey) \d\S+|\b(\d+m)?[\d.]+(µs|ms|s)\b`)

// progressReport matches the lines that healthcheck prints while it waits.
var progressReport = regexp.MustCompile(`(?m)^redlock-proxy: waiting: .*\n`)
