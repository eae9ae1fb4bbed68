package vm

import (
	"os/exec"
	"path/filepath"
	"testing"

	"redlock-proxy/integration/internal/tier"
)

// The guest's clock counts instructions, so its timeouts do not depend on the speed of the emulation.
var loadOptions = []string{"-m", "4G", "-icount", "shift=0,sleep=off"}

func TestSocketBuffersDisconnectNoSteadyWriter(t *testing.T) {
	tier.Set(t, tier.VM)
	guestTest{binary: compileTests(t, "../deploy"), name: "TestSteadyWritersAreAllServed", options: loadOptions}.run(t)
}

// TestSocketBuffersCannotExceedTheMemoryLimit runs two loads of the package deploy, in which 4,000
// clients write 200 KB each, at the limit that the manual states for such bursts. The loads also show
// that those tests can create their cgroup, both on a host with systemd and in a container.
func TestSocketBuffersCannotExceedTheMemoryLimit(t *testing.T) {
	tier.Set(t, tier.VM)
	const enterSession = "mkdir /sys/fs/cgroup/session; echo $$ >/sys/fs/cgroup/session/cgroup.procs\n"
	binary := compileTests(t, "../deploy")
	for _, test := range []struct{ load, wrapper string }{
		{"many_data_writes", enterSession + `"$@"`},
		{"many_lock_writes", enterSession + enterNamespace},
	} {
		t.Run(test.load, guestTest{
			binary:  binary,
			name:    "TestClientsCannotExceedTheMemoryLimit/" + test.load,
			wrapper: test.wrapper,
			options: loadOptions,
		}.run)
	}
}

// compileTests returns the path of a package's test binary.
func compileTests(t *testing.T, pkg string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "tests")
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary, pkg).CombinedOutput(); err != nil {
		t.Fatalf("go test -c %s: %v\n%s", pkg, err, out)
	}
	return binary
}
