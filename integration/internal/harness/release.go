package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
)

// Commits of the releases. The current build opens the data of all of them. It serves beside,
// and rolls back to, only LastRelease.
const (
	FirstRelease       = "9b7504e"
	Format3Release     = "e2ac49e"  // the last without record format 4
	Format4Release     = "8f5a896"  // the first with it; has no fence queue, repair marks or stop notes
	UnstampedRelease   = "a00fa44"  // 0.4.0, the last without stamps, carry markers and the foreign note
	UnsealedRelease    = "392c36d"  // 0.5.0, the last without seals, withdrawals, marked horizons and seats
	UnpinnedRelease    = "33685571" // 0.6.0, the last without pins, slots of run and reports for other proxies
	NoConsensusRelease = "86a39d82" // 0.7.0, the last without --consensus-keys and marks on finite horizons
	NoHandoverRelease  = "f2613775" // 0.8.0, the last without script handover, marks of WATCH and the check for a replaced proxy
	UnanchoredRelease  = "319f5fa7" // 0.9.0, the last without anchor slots on the Cluster port
	RDBPreambleRelease = "947b7899" // 0.10.0, the last whose chart writes the masters' AOF with an RDB preamble
	DualFormatRelease  = "630c3338" // 0.11.0, the last that can bootstrap and serve record format 3
	LastRelease        = "5d1047f3"
)

// LastVersion is the number of [LastRelease].
const LastVersion = "0.12.0"

// Profile is the file at the repository's root that releases use for profile-guided optimization.
// Under the name default.pgo, Go would apply it to every build, and tests would compile
// each package twice.
const Profile = "release.pgo"

// shortTimeoutReleases have a default --op-timeout of at most 200 ms, so they fail commands
// on a busy machine.
var shortTimeoutReleases = []string{FirstRelease, Format3Release, Format4Release, UnstampedRelease}

// releaseEnv returns the current default timeout as a variable, if program is the result of
// [BuildRelease] for one of shortTimeoutReleases. The flag --op-timeout overrides it.
func releaseEnv(program string) []string {
	build := filepath.Base(filepath.Dir(program))
	if slices.ContainsFunc(shortTimeoutReleases, func(commit string) bool { return build == buildName(commit) }) {
		return []string{"REDLOCK_OP_TIMEOUT=1s"}
	}
	return nil
}

// BuildRelease builds a commit of the git repository at root, without PGO, and returns the
// path of the binary. The binary is kept in the user's cache directory and shared between
// processes, so the caller must not change or remove it. [Start] runs releases before 0.5.0
// with the current default timeout instead of their own.
func BuildRelease(root, commit string) (string, error) {
	return buildRelease(root, commit, "", func(string) string { return "-pgo=off" })
}

// BuildReleaseWithPGO is [BuildRelease] with that commit's profile, as the release was shipped.
// It keeps its own default timeout.
func BuildReleaseWithPGO(root, commit string) (string, error) {
	return buildRelease(root, commit, "-pgo", profileFlag)
}

// profileFlag returns the build flag that selects the profile of a source tree.
func profileFlag(source string) string {
	if exists(filepath.Join(source, Profile)) {
		return "-pgo=" + Profile
	}
	return "-pgo=auto" // releases up to 0.8.0 call it default.pgo
}

// buildName names the cache directory of a binary.
func buildName(variant string) string {
	return fmt.Sprintf("%s-%s-%s", variant, runtime.Version(), runtime.GOARCH)
}

func buildRelease(root, commit, suffix string, pgoFlag func(source string) string) (string, error) {
	dir, err := cached(buildName(commit+suffix), func(dir string) error {
		source, err := ReleaseSource(root, commit)
		if err != nil {
			return err
		}
		return compile(source, filepath.Join(dir, "redlock-proxy"), pgoFlag(source), "-buildvcs=false")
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
// The directory appears atomically. Concurrent callers wait for the first, also across processes.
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
	lock, err := lockFile(dir + ".lock")
	if err != nil {
		return "", err
	}
	defer func() { _ = lock.Close() }()
	if exists(dir) {
		return dir, nil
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

// lockFile waits for an exclusive lock on a file. Closing the file releases the lock.
func lockFile(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return file, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
