package deploy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// installBusyBox is a script that makes its directory a stand-in for the BusyBox image.
const installBusyBox = `
	chmod 755 .
	mkdir -m 1777 tmp
	mkdir bin
	cp -L "$(command -v busybox)" bin/
	for name in $(busybox --list | grep -vx busybox); do ln -s busybox "bin/$name"; done`

// TestShellCommands assembles the default image's files by hand. TestImage repeats it with the built image.
func TestShellCommands(t *testing.T) {
	tier.Set(t, tier.Variants)
	requireChroot(t)
	requireTools(t, "busybox")
	image := shellImage{root: t.TempDir()}
	runIn(t, image.root, "sh", "-euc", installBusyBox+`
		cp "$0" redlock-proxy
		for name in redis-server redis-cli valkey-server valkey-cli; do ln -s /redlock-proxy bin/$name; done`, build(t))
	image.Config.User, image.Config.Env = "65532:65532", []string{"PATH=/bin"}
	image.test(t)
}

// shellImage runs an image's files with their own network and process IDs. Unlike
// in a plain chroot, the command is process 1 and /proc is real.
type shellImage struct {
	imageInfo
	root string
}

func (s *shellImage) inside(command ...string) []string {
	return slices.Concat([]string{"env", "-i", "PASSWORD=two words", "REDLOCK_DRAIN_TIME=10ms"}, s.Config.Env,
		[]string{"/usr/sbin/chroot", "--userspec", s.Config.User, s.root}, command)
}

// start returns the container, and the host's ID of its process 1.
func (s *shellImage) start(t *testing.T, command ...string) (*harness.Process, int) {
	t.Helper()
	runIn(t, s.root, "mkdir", "-p", "proc")
	p := startProcess(t, "unshare", append([]string{"--net", "--pid", "--kill-child", "--mount-proc=" + s.root + "/proc",
		"sh", "-ec", `ip link set lo up; exec "$@"`, "sh"}, s.inside(command...)...)...)
	awaitLog(t, p, "Ready to accept")
	pid, err := strconv.Atoi(strings.TrimSpace(readFile(t, fmt.Sprintf("/proc/%d/task/%[1]d/children", p.PID()))))
	must(t, err)
	t.Cleanup(func() {
		if p.Alive() { // the change of user has cancelled --kill-child
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	return p, pid
}

func (s *shellImage) expect(t *testing.T, pid, code int, command ...string) {
	t.Helper()
	enter := []string{"--net", "--pid", "--mount", "--target", strconv.Itoa(pid)}
	checkExit(t, startProcess(t, "nsenter", append(enter, s.inside(command...)...)...), code, "")
}

func (s *shellImage) test(t *testing.T) {
	requireTools(t, "unshare", "nsenter", "ip")
	for name, c := range map[string]struct{ script, check string }{
		"defaults":   {"redis-server", "redis-cli ping | grep PONG"},
		"password":   {`redis-server --requirepass "$PASSWORD"`, `redis-cli ping | grep NOAUTH && redis-cli -a "$PASSWORD" ping | grep PONG`},
		"YAML block": {"port=7000\nredis-server \\\n --port $port\n", "redis-cli -u redis://127.0.0.1:7000 ping | grep PONG"},
		"Valkey": {`valkey-server --port 0 --unixsocket /tmp/socket --databases 1 --requirepass "$PASSWORD"`,
			`VALKEYCLI_AUTH=$PASSWORD valkey-cli -s /tmp/socket ping | grep PONG`},
	} {
		t.Run(name, func(t *testing.T) {
			p, pid := s.start(t, "/redlock-proxy", "sh", "-c", c.script)
			s.expect(t, pid, 0, "/bin/sh", "-c", c.check)
			s.expect(t, pid, 0, "/redlock-proxy", "healthcheck")
			must(t, syscall.Kill(pid, syscall.SIGTERM))
			checkExit(t, p, 0, "draining")
		})
	}
	t.Run("below an init process and a shell", func(t *testing.T) {
		_, pid := s.start(t, "time", "/redlock-proxy", "/bin/sh", "-c", "redis-server --port 7000; true")
		s.expect(t, pid, 0, "/redlock-proxy", "healthcheck")
		s.expect(t, pid, 1, "/bin/sh", "-c", "redis-cli ping | grep PONG")
	})
}
