package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"

	"redlock-proxy/integration/internal/tier"
)

// platform is this machine's, as the names of archives have it.
const platform = "linux_" + runtime.GOARCH

// release makes version 1.2.3 of commit abc for this machine and returns its folder.
func release(t *testing.T) string {
	t.Helper()
	for _, tool := range []string{"bash", "dpkg-deb", "sha256sum", "tar"} {
		if _, err := exec.LookPath(tool); err != nil {
			if os.Getenv("CI") != "" {
				t.Fatal(err)
			}
			t.Skip("NOT RUN, this machine lacks", tool)
		}
	}
	dist := t.TempDir()
	// Nicely: beside it run tests that depend on time.
	cmd := exec.Command("nice", "release/release.sh", "1.2.3", "linux/"+runtime.GOARCH)
	cmd.Env = append(os.Environ(), "DIST="+dist, "COMMIT=abc", "SOURCE_DATE_EPOCH=1700000000")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dist
}

// TestRelease: what a user takes from it runs and knows its version.
func TestRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	dist := release(t)
	do := func(name string, args ...string) string {
		t.Helper()
		return runIn(t, dist, name, args...)
	}
	do("sha256sum", "--check", "SHA256SUMS")
	archive := "redlock-proxy_1.2.3_" + platform
	do("tar", "-xzf", archive+".tar.gz")
	do("dpkg-deb", "--extract", "redlock-proxy_1.2.3_"+runtime.GOARCH+".deb", "package")
	want := "redlock-proxy 1.2.3 (commit abc, go" + releaseGo(t) + ")"
	for _, program := range []string{archive + "/redlock-proxy", "package/usr/bin/redlock-proxy"} {
		if got := do(filepath.Join(dist, program), "--version"); got != want {
			t.Errorf("%s is %q, want %q", program, got, want)
		}
		checkBuiltWithProfile(t, filepath.Join(dist, program))
	}
	if _, err := os.Stat(filepath.Join(dist, "package/usr/lib/systemd/system/redlock-proxy.service")); err != nil {
		t.Error(err)
	}
	checkNotes(t, dist)
	t.Run("binary", func(t *testing.T) { checkLocksOnThreeMasters(t, filepath.Join(dist, archive, "redlock-proxy")) })
	t.Run("manual", func(t *testing.T) { checkManual(t, filepath.Join(dist, archive)) })
	t.Run("readme", func(t *testing.T) { checkArchiveReadme(t, filepath.Join(dist, archive)) })
	t.Run("compose", func(t *testing.T) { checkArchiveCompose(t, filepath.Join(dist, archive)) })
	t.Run("chart", func(t *testing.T) {
		all := render(t, filepath.Join(dist, "redlock-proxy-1.2.3.tgz"), "prometheusRule: {enabled: true}")
		checkContains(t, toYAML(t, all), "image: redlock-proxy:1.2.3", "alert: RedlockNoQuorum")
	})
	t.Run("image", func(t *testing.T) { testImageWithoutEngine(t, filepath.Join(dist, archive+".image.tar.gz")) })
}

// checkNotes: they name files of the release, whatever this machine is.
func checkNotes(t *testing.T, dist string) {
	t.Helper()
	notes, err := os.ReadFile(filepath.Join(dist, "NOTES.md"))
	if err != nil {
		t.Fatal(err)
	}
	files := regexp.MustCompile(`redlock-proxy[-_]\S+\.(gz|tgz|deb|rpm)`).FindAllString(string(notes), -1)
	if len(files) != 5 {
		t.Errorf("the notes name %q, want an archive, an image, two packages and a chart", files)
	}
	if runtime.GOARCH != "amd64" {
		return
	}
	for _, file := range files {
		if _, err := os.Stat(filepath.Join(dist, file)); err != nil {
			t.Error(err)
		}
	}
}
