package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// A clone has only committed files, so this also finds a source file that is ignored.
func TestInstallFromClone(t *testing.T) {
	tier.Set(t, tier.Slow)
	requireTools(t, "git")
	root, err := filepath.Abs("../..")
	must(t, err)
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil {
		lacks(t, "a git repository")
	}
	clone, bin := t.TempDir(), t.TempDir()
	runIn(t, clone, "git", "clone", "--quiet", "--depth", "1", "file://"+root, ".")
	runIn(t, clone, "env", "GOBIN="+bin, "go", "install", ".")
	must(t, os.RemoveAll(clone))
	checkLocksOnThreeMasters(t, filepath.Join(bin, "redlock-proxy"))
}

// startServers starts n Redis servers and returns their addresses.
func startServers(t testing.TB, n int) (addrs []string) {
	t.Helper()
	for range n {
		r, err := harness.StartRedis(t.TempDir())
		must(t, err)
		t.Cleanup(r.Kill)
		addrs = append(addrs, r.Addr())
	}
	return addrs
}

func awaitReply(t testing.TB, addr, want string, command ...string) {
	t.Helper()
	must(t, harness.Eventually(time.Minute, func() error {
		if got, err := harness.Do(addr, command...); err != nil || got != want {
			return fmt.Errorf("%q at %s: got %s, %v; want %s", command, addr, got, err, want)
		}
		return nil
	}))
}

// checkLocksOnThreeMasters runs an installed binary outside the checkout.
func checkLocksOnThreeMasters(t *testing.T, binary string) {
	t.Helper()
	t.Chdir(t.TempDir())
	masters := startServers(t, 3)
	p, err := harness.StartProxy(binary, masters)
	must(t, err)
	t.Cleanup(p.Kill)
	must(t, p.WaitReady(time.Minute))
	for i, want := range []string{"+OK", "$-1"} {
		if got, err := harness.Do(p.Addr, "SET", "my-lock", fmt.Sprint("token", i), "NX", "PX", "120000"); err != nil || got != want {
			t.Fatalf("acquire %d: got %s, %v; want %s", i, got, err, want)
		}
	}
	for _, master := range masters {
		awaitReply(t, master, ":1", "EXISTS", "my-lock")
	}
}

// checkManual checks that an unpacked archive has the docs, everything they link to,
// the alerts and the dashboard.
func checkManual(t *testing.T, dir string) {
	t.Helper()
	var pages []string
	must(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	}))
	files := []string{dir + "/docs/deployment.md", dir + "/integration/observe/alerts.yml", dir + "/integration/observe/dashboard.json"}
	relativeLink := regexp.MustCompile(`\]\(([\w./-]+)[#)]`)
	for _, page := range pages {
		for _, link := range relativeLink.FindAllStringSubmatch(readFile(t, page), -1) {
			files = append(files, filepath.Join(filepath.Dir(page), link[1]))
		}
	}
	for _, file := range files {
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
}
