package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// rootfs runs an image without a container engine: its files in a chroot, with its
// user and environment, in a private network namespace. /proc is simulated.
type rootfs struct {
	imageInfo
	dir     string
	network *harness.Process // keeps the namespace alive
}

func requireChroot(t testing.TB) {
	t.Helper()
	requireTools(t, "chroot")
	if os.Geteuid() != 0 {
		lacks(t, "root, for chroot")
	}
}

func unpackImage(t *testing.T, archive string) *rootfs {
	t.Helper()
	requireChroot(t)
	requireTools(t, "unshare", "nsenter", "ip")
	dir := t.TempDir()
	r := &rootfs{dir: t.TempDir()}
	runIn(t, dir, "tar", "-xzf", archive)
	runIn(t, dir, "tar", "-xf", "layer.tar", "-C", r.dir)
	must(t, os.Chmod(r.dir, 0o755))
	must(t, json.Unmarshal([]byte(readFile(t, filepath.Join(dir, "config.json"))), &r.imageInfo))
	r.network = startProcess(t, "unshare", "--net", "sh", "-ec", "ip link set lo up; echo isolated; exec sleep infinity")
	awaitLog(t, r.network, "isolated")
	return r
}

func startProcess(t testing.TB, name string, args ...string) *harness.Process {
	t.Helper()
	p, err := harness.Start(name, args)
	must(t, err)
	t.Cleanup(p.Kill)
	return p
}

func awaitLog(t testing.TB, p *harness.Process, text string) {
	t.Helper()
	must(t, harness.Eventually(time.Minute, func() error {
		alive := p.Alive()
		if strings.Contains(p.Log(), text) {
			return nil
		}
		err := fmt.Errorf("%q is missing in the log:\n%s", text, p.Log())
		if !alive {
			return errors.Join(harness.ErrEnded, err)
		}
		return err
	}))
}

// onNetwork returns nsenter's arguments for a program of the host.
func (r *rootfs) onNetwork(command ...string) []string {
	return append([]string{"--net", "--target", strconv.Itoa(r.network.PID())}, command...)
}

// inside returns nsenter's arguments for a program of the image.
func (r *rootfs) inside(env, command []string) []string {
	return slices.Concat(r.onNetwork("env", "-i"), r.Config.Env, env, []string{"chroot", "--userspec", r.Config.User, r.dir}, command)
}

// start runs the container's main process.
func (r *rootfs) start(t *testing.T, env, command []string) *harness.Process {
	t.Helper()
	writeFile(t, r.dir, "proc/1/cmdline", strings.Join(command, "\x00")+"\x00")
	p := startProcess(t, "nsenter", r.inside(env, command)...)
	awaitLog(t, p, "listening")
	return p
}

// expect runs another process in the container and checks its exit code and output.
func (r *rootfs) expect(t *testing.T, env []string, line string, code int, output string) {
	t.Helper()
	cmd := exec.Command("nsenter", r.inside(env, strings.Fields(line))...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), output) {
		t.Errorf("%s: got %q, %v; want %q and exit code %d", line, out, err, output, code)
	}
}

// startMasters returns the addresses of three masters on the container's network.
func (r *rootfs) startMasters(t *testing.T, flags ...string) string {
	t.Helper()
	var addrs []string
	for _, port := range []string{"7001", "7002", "7003"} {
		command := append(r.onNetwork("redis-server", "--port", port, "--dir", t.TempDir()), flags...)
		awaitLog(t, startProcess(t, "nsenter", command...), "Ready to accept")
		addrs = append(addrs, net.JoinHostPort("127.0.0.1", port))
	}
	return strings.Join(addrs, ",")
}
