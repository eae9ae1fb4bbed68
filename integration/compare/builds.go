package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"redlock-proxy/integration/internal/harness"
)

const repository = ".."

// build is a binary of the proxy.
type build struct{ Name, Binary string }

// builds are the two systems that are proxies.
type builds [redisSystem]build

func (b builds) title(s system) string {
	if s == redisSystem {
		return "Redis"
	}
	return fmt.Sprintf("%s (%s)", s, b[s].Name)
}

// findBuild resolves the path of a binary or a git revision. For an empty name, it compiles the
// working tree into dir. It compiles as a release does.
func findBuild(name, dir string) (b build, err error) {
	if name == "" {
		if b.Name, err = git("describe", "--always", "--dirty"); err == nil {
			b.Binary, err = harness.Build(repository, dir, "-pgo="+harness.Profile)
		}
		return b, err
	}
	if file, err := os.Stat(name); err == nil && file.Mode().IsRegular() {
		path, err := filepath.Abs(name)
		return build{file.Name(), path}, err
	}
	// Binaries are cached by name, so a branch must become its commit.
	if b.Name, err = git("rev-parse", "--short=8", "--verify", "--end-of-options", name+"^{commit}"); err != nil {
		return b, fmt.Errorf("%q is neither a file nor a git revision", name)
	}
	b.Binary, err = harness.BuildReleaseWithPGO(repository, b.Name)
	return b, err
}

func git(args ...string) (string, error) {
	out, err := exec.Command("git", args...).Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}
