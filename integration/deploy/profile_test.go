package deploy

import (
	"debug/buildinfo"
	"go/version"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// TestOnlyReleasesUseTheProfile reads the build commands. TestRelease and TestImage, which
// take minutes, check the binaries that these commands produce.
func TestOnlyReleasesUseTheProfile(t *testing.T) {
	for _, file := range []string{"../../Dockerfile", "release/release.sh"} {
		builds := regexp.MustCompile(`go build .*`).FindAllString(readFile(t, file), -1)
		if len(builds) == 0 {
			t.Errorf("%s has no go build command", file)
		}
		for _, command := range builds {
			checkContains(t, command, " -pgo="+harness.Profile+" ")
		}
	}
	checkContains(t, readFile(t, "../../.dockerignore"), "\n!"+harness.Profile+"\n")
	_, err := os.Stat("../../" + harness.Profile)
	must(t, err)
	if _, err := os.Stat("../../default.pgo"); err == nil {
		t.Errorf("default.pgo applies to every build; rename it to %s", harness.Profile)
	}
}

// releaseGo returns the version of Go that builds releases, such as 1.27.3.
func releaseGo(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(readFile(t, "../../.go-version"))
}

// The Dockerfile names only the minor version, so that its builds get later security fixes.
func TestDockerfileUsesTheGoOfReleases(t *testing.T) {
	minor := strings.TrimPrefix(version.Lang("go"+releaseGo(t)), "go")
	checkContains(t, readFile(t, "../../Dockerfile"), "\nFROM golang:"+minor+" AS build\n")
}

// checkBuiltWithProfile checks the build setting that go version -m prints.
func checkBuiltWithProfile(t *testing.T, program string) {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	must(t, err)
	if want := (debug.BuildSetting{Key: "-pgo", Value: harness.Profile}); !slices.Contains(info.Settings, want) {
		t.Errorf("%s has the build settings %v, want %v among them", program, info.Settings, want)
	}
}
