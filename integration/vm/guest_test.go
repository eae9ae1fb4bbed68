package vm

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	// guestTimeout bounds a guest's work on a busy host.
	guestTimeout = 15 * time.Minute

	// The emulated processor is too slow for the kernel's self-tests, its checks of the timer, and its hardening.
	kernelParameters = "console=ttyS0 loglevel=1 panic=-1 cryptomgr.notests no_timer_check tsc=reliable mitigations=off init_on_alloc=0"

	// enterCgroup is a shell script that runs its arguments in the cgroup whose directory is $0.
	enterCgroup = `echo $$ >"$0/cgroup.procs" && exec "$@"`
	// enterNamespace is a shell script that runs its arguments as a container's runtime does: the
	// present cgroup becomes the root of all that they can see.
	enterNamespace = `exec /usr/bin/unshare --cgroup --mount sh -ec "umount /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup; exec \"\$@\"" sh "$@"`
)

// machine describes a guest.
type machine struct {
	command  string            // a shell script, which runs as root
	programs map[string]string // the host's paths, by their names in the guest's /usr/bin
	options  []string          // for QEMU
}

// boot starts QEMU. The log of the process is the guest's console.
func boot(t *testing.T, m machine) *harness.Process {
	t.Helper()
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		lacks(t, "Linux on amd64, whose programs the guest runs")
	}
	kernel := os.Getenv("TEST_GUEST_KERNEL")
	if _, err := os.Stat(kernel + "/vmlinuz"); err != nil {
		lacks(t, "a kernel in TEST_GUEST_KERNEL; run integration/run.sh vm")
	}
	qemu, err := harness.Start(findTool(t, "qemu-system-x86_64"), slices.Concat(
		strings.Fields("-accel tcg -nodefaults -display none -serial stdio -no-reboot"),
		[]string{"-kernel", kernel + "/vmlinuz", "-initrd", buildInitramfs(t, kernel, m), "-append", kernelParameters},
		m.options))
	must(t, err)
	t.Cleanup(func() {
		qemu.Kill()
		t.Logf("the guest's console:\n%s", qemu.Log())
	})
	return qemu
}

// guestTest is a Go test that runs in a guest, which also has the proxy, redis-server and unshare.
type guestTest struct {
	binary  string   // on the host
	name    string   // as go test prints it, with a subtest if only that should run
	wrapper string   // a shell script that runs its arguments; empty: none
	options []string // for QEMU
}

// run boots a guest for the test, and requires that the test passes there.
func (g guestTest) run(t *testing.T) {
	t.Helper()
	pattern := "^" + strings.ReplaceAll(g.name, "/", "$/^") + "$"
	qemu := boot(t, machine{
		command: fmt.Sprintf("export CI=1 %s=1 TEST_PROXY_BINARY=/usr/bin/redlock-proxy\nset -- /usr/bin/tests -test.v -test.run '%s'\n%s\n",
			guestVariable, pattern, cmp.Or(g.wrapper, `"$@"`)),
		programs: map[string]string{
			"tests": g.binary, "redlock-proxy": proxyBinary(t),
			"redis-server": findTool(t, "redis-server"), "unshare": findTool(t, "unshare"),
		},
		options: g.options,
	})
	_, err := qemu.Wait(guestTimeout)
	must(t, err)
	for _, want := range []string{"--- PASS: " + g.name + " ", "guest: exit code 0\n"} {
		if !strings.Contains(qemu.Log(), want) {
			t.Errorf("the guest's console lacks %q", want)
		}
	}
}

// guestVariable is set in the environment of a [guestTest]. The package deploy reads it too.
const guestVariable = "TEST_IN_GUEST"

func inGuest() bool { return os.Getenv(guestVariable) != "" }
