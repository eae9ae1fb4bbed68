package deploy

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// systemdHost is a Debian machine that has booted systemd in its own namespaces. Its network
// has no route to the outside, and its changes to the disk end with the test.
type systemdHost struct {
	t    *testing.T
	name string
	init string // the ID of its process 1, on this machine
}

// systemdHostIP is the address of the machine's only external interface.
const systemdHostIP = "10.201.0.1"

// bootScript takes the Debian root, a scratch directory, a directory that the machine sees as /dist,
// its host name, and cgroups.
const bootScript = `
	root=$1 scratch=$2 dist=$3 name=$4
	shift 4
	for cgroup; do echo $$ >"$cgroup/cgroup.procs"; done
	mkdir -m 755 "$scratch/changes" "$scratch/work" "$scratch/root"
	mount -t overlay -o "lowerdir=$root,upperdir=$scratch/changes,workdir=$scratch/work" overlay "$scratch/root"
	mount -t tmpfs tmpfs /run
	echo 'nameserver 127.0.0.1' >"$scratch/root/etc/resolv.conf"
	echo '127.0.0.1 localhost' >"$scratch/root/etc/hosts"
	rm -f "$scratch"/root/etc/systemd/system/multi-user.target.wants/redis-server.service \
		"$scratch"/root/etc/systemd/system/multi-user.target.wants/haproxy.service
	echo "$name" >"$scratch/root/etc/hostname"
	exec systemd-nspawn --directory "$scratch/root" --machine "$name" --bind-ro "$dist:/dist" --boot --register=no --keep-unit \
		--private-network --resolv-conf=off --timezone=off --link-journal=no --console=passive`

// bootSystemd boots a single machine, with the address systemdHostIP.
func bootSystemd(t *testing.T, dist string) *systemdHost {
	t.Helper()
	h := bootMachine(t, dist, "redlock")
	h.run("ip link add lan type bridge; ip address add " + systemdHostIP + "/24 dev lan; ip link set lan up")
	return h
}

// bootMachine boots the root that integration/run.sh has installed. It has only a loopback interface.
func bootMachine(t *testing.T, dist, name string) *systemdHost {
	t.Helper()
	requireChroot(t)
	requireTools(t, "systemd-nspawn", "unshare", "nsenter")
	root := os.Getenv("TEST_DEBIAN_ROOT")
	if _, err := os.Stat(root); err != nil {
		lacks(t, "a Debian root in TEST_DEBIAN_ROOT; run integration/run.sh package")
	}
	// The outer PID namespace takes the whole machine with it when unshare is killed.
	outer := startProcess(t, "unshare", append([]string{"--mount", "--pid", "--kill-child", "--mount-proc",
		"sh", "-ec", bootScript, "sh", root, t.TempDir(), dist, name}, newSystemdCgroups(t)...)...)
	h := &systemdHost{t: t, name: name}
	err := harness.Eventually(time.Minute, func() (err error) {
		if h.init, err = findInit(fmt.Sprint(outer.PID())); err == nil {
			_, err = h.try("systemctl is-active multi-user.target")
		}
		return err
	})
	if err != nil {
		t.Fatalf("systemd did not boot: %v\n%s", err, outer.Log())
	}
	t.Cleanup(func() {
		if t.Failed() {
			journal, _ := h.try("journalctl --unit redlock-proxy --output cat --lines 60") // the test has failed already
			t.Log(journal)
		}
	})
	return h
}

// newSystemdCgroups creates a child of this process's cgroup in each hierarchy that systemd manages.
// A host with cgroup v1 can have two, and systemd-nspawn expects the same path in both.
func newSystemdCgroups(t *testing.T) (cgroups []string) {
	t.Helper()
	const v1, v2 = "name=systemd", ""
	name := "redlock-" + rand.Text()
	for mount, controller := range map[string]string{"/sys/fs/cgroup/systemd": v1, "/sys/fs/cgroup/unified": v2, "/sys/fs/cgroup": v2} {
		parent, found := ownCgroup(mount, controller)
		if !found {
			continue
		}
		cgroup := filepath.Join(parent, name)
		must(t, os.Mkdir(cgroup, 0o755))
		t.Cleanup(func() {
			must(t, harness.Eventually(time.Minute, func() error { // a cgroup is busy until its processes have ended
				return exec.Command("find", cgroup, "-depth", "-type", "d", "-delete").Run()
			}))
		})
		cgroups = append(cgroups, cgroup)
	}
	if cgroups == nil {
		lacks(t, "a cgroup hierarchy for systemd")
	}
	return cgroups
}

// findInit returns the ID of the first systemd among a process's descendants.
func findInit(pid string) (string, error) {
	if name, _ := os.ReadFile("/proc/" + pid + "/comm"); string(name) == "systemd\n" { // a process that has ended has no name
		return pid, nil
	}
	children, _ := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children") // nor children
	for child := range strings.FieldsSeq(string(children)) {
		if found, err := findInit(child); err == nil {
			return found, nil
		}
	}
	return "", errors.New("systemd has not started")
}

// try runs a shell script as root on the machine, and returns its output.
func (h *systemdHost) try(script string) (string, error) {
	out, err := exec.Command("nsenter", "--all", "--target", h.init,
		"env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "SYSTEMD_PAGER=", "bash", "-eo", "pipefail", "-c", script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// run is try for a script that must succeed.
func (h *systemdHost) run(script string) string {
	h.t.Helper()
	out, err := h.try(script)
	must(h.t, err)
	return out
}

// expect runs a script once, and checks its output.
func (h *systemdHost) expect(script, want string) {
	h.t.Helper()
	if got := h.run(script); got != want {
		h.t.Fatalf("%s: got %q, want %q", script, got, want)
	}
}

// await repeats a script until its output contains want.
func (h *systemdHost) await(script, want string) {
	h.t.Helper()
	must(h.t, harness.Eventually(time.Minute, func() error {
		got, err := h.try(script)
		if !strings.Contains(got, want) {
			return errors.Join(fmt.Errorf("%s: got %q, want %q", script, got, want), err)
		}
		return nil
	}))
}
