package hosts

import (
	"fmt"
	"os"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// root is the directory of the product's module.
const root = "../.."

// soon bounds every wait. It is far below lockTTL, so a delayed restart cannot end within it.
const soon = 30 * time.Second

// binary is the path of the native proxy.
var binary string

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func run(m *testing.M) (int, error) {
	if binary = os.Getenv("TEST_PROXY_BINARY"); binary != "" {
		return m.Run(), nil
	}
	dir, err := os.MkdirTemp("", "redlock-proxy")
	if err != nil {
		return 1, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if binary, err = harness.Build(root, dir); err != nil {
		return 1, err
	}
	return m.Run(), nil
}

// redis7 is the distribution's server.
const redis7 = "redis-server"

// redis8 returns the path of Redis 8. Without it, the test skips, or fails in CI.
func redis8(t *testing.T) string {
	t.Helper()
	program := os.Getenv("TEST_REDIS8_SERVER")
	if program == "" && os.Getenv("CI") != "" {
		t.Fatal("TEST_REDIS8_SERVER is not set")
	}
	if program == "" {
		t.Skip("TEST_REDIS8_SERVER is not set")
	}
	return program
}

func onRedis7And8(t *testing.T, test func(t *testing.T, server string)) {
	t.Run("Redis 7", func(t *testing.T) { test(t, redis7) })
	t.Run("Redis 8", func(t *testing.T) { test(t, redis8(t)) })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// do sends one command on a new connection.
func do(t *testing.T, addr string, args ...string) string {
	t.Helper()
	reply, err := harness.Do(addr, args...)
	must(t, err)
	return reply
}

// await fails the test unless check succeeds soon.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	if err := harness.Eventually(soon, check); err != nil {
		t.Fatalf("waiting for %s: %v", what, err)
	}
}
