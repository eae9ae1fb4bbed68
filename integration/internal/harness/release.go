package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// Commits of the releases that the current build must stay compatible with.
const (
	FirstRelease     = "9b7504e"
	Format3Release   = "e2ac49e" // the last without record format 4
	Format4Release   = "8f5a896" // the first with it; has no fence queue, repair marks or stop notes
	UnstampedRelease = "a00fa44" // 0.4.0, the last without stamps, carry markers and the foreign note
	LastRelease      = "392c36d"
)

// LastVersion is the number of [LastRelease].
const LastVersion = "0.5.0"

// BuildRelease builds a commit of the git repository at root, without PGO, and returns the
// path of the binary. The binary is kept in the user's cache directory and shared between
// processes, so the caller must not change or remove it.
func BuildRelease(root, commit string) (string, error) {
	return buildRelease(root, commit, "", "-pgo=off")
}

// BuildReleaseWithPGO is [BuildRelease] with that commit's profile, as the release was shipped.
func BuildReleaseWithPGO(root, commit string) (string, error) {
	return buildRelease(root, commit, "-pgo", "-pgo=auto")
}

func buildRelease(root, commit, suffix, pgo string) (string, error) {
	name := fmt.Sprintf("%s-%s-%s", commit+suffix, runtime.Version(), runtime.GOARCH)
	dir, err := cached(name, func(dir string) error {
		source, err := ReleaseSource(root, commit)
		if err != nil {
			return err
		}
		return compile(source, filepath.Join(dir, "redlock-proxy"), pgo, "-buildvcs=false")
	})
	return filepath.Join(dir, "redlock-proxy"), err
}

// ReleaseSource returns a directory with the files of a commit, cached like [BuildRelease].
func ReleaseSource(root, commit string) (string, error) {
	return cached(commit, func(dir string) error {
		archive := filepath.Join(dir, "source.tar")
		if out, err := exec.Command("git", "-C", root, "archive", "-o", archive, commit).CombinedOutput(); err != nil {
			return fmt.Errorf("git archive %s (needs a clone with full history): %w\n%s", commit, err, out)
		}
		if out, err := exec.Command("tar", "-x", "-f", archive, "-C", dir).CombinedOutput(); err != nil {
			return fmt.Errorf("extract %s: %w\n%s", commit, err, out)
		}
		return os.Remove(archive)
	})
}

// cached returns the named cache directory, and calls fill to create it if it is missing.
// The directory appears atomically, so concurrent callers need no lock.
func cached(name string, fill func(dir string) error) (string, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		base = os.TempDir()
	}
	base = filepath.Join(base, "redlock-proxy-releases")
	dir := filepath.Join(base, name)
	if exists(dir) {
		return dir, nil
	}
	if err := os.MkdirAll(base, 0o700); err != nil {
		return "", err
	}
	partial, err := os.MkdirTemp(base, "partial-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(partial) }()
	if err := fill(partial); err != nil {
		return "", err
	}
	if err := os.Rename(partial, dir); err != nil && !exists(dir) {
		return "", err
	}
	return dir, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
