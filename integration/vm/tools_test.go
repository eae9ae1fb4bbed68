package vm

import (
	"os"
	"os/exec"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// lacks skips the test because the machine lacks something. In CI it fails.
func lacks(t *testing.T, what string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal("this machine lacks", what)
	}
	t.Skip("NOT RUN, this machine lacks", what)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// findTool returns the path of a program that the test needs.
func findTool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		lacks(t, name)
	}
	return path
}

// proxyBinary returns the path of the program under test.
func proxyBinary(t *testing.T) string {
	t.Helper()
	if built := os.Getenv("TEST_PROXY_BINARY"); built != "" {
		return built
	}
	built, err := harness.Build("../..", t.TempDir())
	must(t, err)
	return built
}
