package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// useServerFrom makes the program that an environment variable names the test's redis-server.
func useServerFrom(t *testing.T, variable string) {
	program := os.Getenv(variable)
	if program == "" && os.Getenv("CI") == "" {
		t.Skipf("%s is not set", variable)
	}
	if _, err := os.Stat(program); err != nil || !filepath.IsAbs(program) {
		t.Fatalf("%s=%q is not the absolute path of a server", variable, program)
	}
	dir := t.TempDir()
	if err := os.Symlink(program, filepath.Join(dir, "redis-server")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TEST_BACKEND_SERVER", "")
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// startReplicated returns once the replica acknowledges writes.
func startReplicated(t *testing.T, flags ...string) (primary, replica *harness.Redis) {
	t.Helper()
	flags = append(flags, "--repl-diskless-sync-delay", "0")
	primary, replica = startBackend(t, flags...), startBackend(t, flags...)
	do(t, replica.Addr(), "REPLICAOF", "127.0.0.1", fmt.Sprint(primary.Port))
	c := dial(t, primary.Addr())
	awaitReplyWith(t, c, "state=online", "INFO", "replication")
	expectReplies(t, c, "SET probe 1; DEL probe; WAIT 1 0", "OK :1 :1")
	noError(t, c.Close()) // a move would take it for a direct client
	return primary, replica
}
