package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// buildah holds the flags that select a private image store. With chroot isolation it
// needs no daemon and no container runtime, and containers use the host's network.
type buildah []string

func newBuildah(t *testing.T) buildah {
	t.Helper()
	requireChroot(t)
	requireTools(t, "buildah", "busybox", "pgrep", "redis-server", "redis-cli")
	dir := t.TempDir()
	b := buildah{"--root", dir + "/images", "--runroot", dir + "/run", "--storage-driver", "vfs"}
	b.createBuilder(t, "golang:1.27")
	b.createBusyBox(t, "busybox:1.38")
	return b
}

func (b buildah) do(t *testing.T, args ...string) string {
	t.Helper()
	return runIn(t, ".", "buildah", slices.Concat(b, args)...)
}

// createBuilder makes a stand-in for the Go image, so that no registry is needed. It has
// a static shell and the CA certificates; build mounts the host's Go.
func (b buildah) createBuilder(t *testing.T, name string) {
	t.Helper()
	id := b.do(t, "from", "scratch")
	runIn(t, b.do(t, "mount", id), "sh", "-euc", `
		mkdir -p bin tmp etc/ssl/certs
		cp -L "$(command -v busybox)" bin/
		for name in sh mkdir ln; do ln -s busybox bin/$name; done
		cp -L /etc/ssl/certs/ca-certificates.crt etc/ssl/certs/`)
	b.do(t, "config", "--env", "PATH=/usr/local/go/bin:/bin", "--env", "GOTOOLCHAIN=local", "--env", "GOPATH=/go", "--env", "GOCACHE=/cache", id)
	b.do(t, "commit", id, name)
}

// createBusyBox makes a stand-in for the BusyBox image from the host's static program.
func (b buildah) createBusyBox(t *testing.T, name string) {
	t.Helper()
	id := b.do(t, "from", "scratch")
	runIn(t, b.do(t, "mount", id), "sh", "-euc", installBusyBox)
	b.do(t, "config", "--cmd", "sh", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", id)
	b.do(t, "commit", "--identity-label=false", id, name)
}

// build builds the repository's Dockerfile with the host's Go and its caches.
func (b buildah) build(t *testing.T, tag string, flags ...string) {
	t.Helper()
	env := func(name string) string { return runIn(t, ".", "go", "env", name) }
	b.do(t, slices.Concat([]string{"build", "--isolation", "chroot", "--format", "docker", "--pull-never", "--identity-label=false",
		"--volume", env("GOROOT") + ":/usr/local/go:ro", "--volume", env("GOMODCACHE") + ":/go/pkg/mod", "--volume", env("GOCACHE") + ":/cache",
		"--build-arg", "GOPROXY=" + env("GOPROXY"), "--tag", tag}, flags, []string{"../.."})...)
}

// container runs commands with an image's files, user and environment.
type container struct {
	imageInfo
	buildah  buildah
	id, root string
	files    []string // of the image, sorted
}

func (b buildah) from(t *testing.T, image string) *container {
	t.Helper()
	var inspected struct{ Docker imageInfo }
	must(t, json.Unmarshal([]byte(b.do(t, "inspect", "--type", "image", image)), &inspected))
	c := &container{imageInfo: inspected.Docker, buildah: b, id: b.do(t, "from", "--pull-never", image)}
	c.root = b.do(t, "mount", c.id)
	must(t, filepath.WalkDir(c.root, func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			c.files = append(c.files, strings.TrimPrefix(path, c.root+"/"))
		}
		return err
	}))
	return c
}

// entrypoint returns the command line of a container that is given these arguments.
func (c *container) entrypoint(args ...string) []string {
	return slices.Concat(c.Config.Entrypoint, args)
}

// start runs a command in the background. The flags are those of buildah run.
func (c *container) start(t *testing.T, flags []string, command ...string) *harness.Process {
	t.Helper()
	return startProcess(t, "buildah", slices.Concat(c.buildah, []string{"run", "--isolation", "chroot"}, flags, []string{"--", c.id}, command)...)
}

// expect runs a command to its end, and checks its exit code and output.
func (c *container) expect(t *testing.T, flags []string, code int, output string, command ...string) {
	t.Helper()
	checkExit(t, c.start(t, flags, command...), code, output)
}

// terminate sends SIGTERM to the command that start ran. Signaling buildah would kill it.
func terminate(t *testing.T, p *harness.Process) {
	t.Helper()
	pid := p.PID()
	for {
		child, _ := exec.Command("pgrep", "--parent", strconv.Itoa(pid)).Output() // fails if there is none
		if len(child) == 0 {
			break
		}
		_, err := fmt.Sscan(string(child), &pid)
		must(t, err)
	}
	must(t, syscall.Kill(pid, syscall.SIGTERM))
}

func checkExit(t *testing.T, p *harness.Process, code int, output string) {
	t.Helper()
	if got, err := p.Wait(time.Minute); got != code || err != nil || !strings.Contains(p.Log(), output) {
		t.Errorf("got exit code %d, %v; want %d and %q in\n%s", got, err, code, output, p.Log())
	}
}
