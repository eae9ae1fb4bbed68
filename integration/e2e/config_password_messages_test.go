package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const urlWithPassword = "redis://:hunter2@127.0.0.1:1"

func TestAdminCommandsShowNoPassword(t *testing.T) {
	p := startProxy(t, startMasters(t, 1))
	c, monitor, shown := dial(t, p.Addr), dial(t, p.Addr), ""
	expect(t, monitor, "+OK", "MONITOR")
	for _, command := range []string{
		"REDLOCK ADMIT", "REDLOCK MASTERS ADD", "REDLOCK MASTERS REMOVE", "REDLOCK MASTERS REPLACE a:1", "REDLOCK MOVE", "REDLOCK MOVE DATA",
		"CONFIG SET masterauth", "ACL SETUSER u", "MIGRATE 127.0.0.1 1 key 0 1 AUTH",
	} {
		reply := on(t, c, append(strings.Fields(command), urlWithPassword)...)
		line, err := monitor.Read()
		if err != nil || reply[0] != '-' {
			t.Fatalf("%s: %s, %v", command, reply, err)
		}
		shown += reply + "\n" + line + "\n"
	}
	if shown += on(t, c, "REDLOCK", "FAILURES") + p.Log(); strings.Contains(shown, "hunter2") {
		t.Error(shown)
	}
}

// A server without AUTH quotes the arguments of that command.
func TestClientSubcommandsShowNoPassword(t *testing.T) {
	r, cli := startRedis(t, "--rename-command", "AUTH", ""), filepath.Join(t.TempDir(), "redis-cli")
	if err := os.Symlink(binary, cli); err != nil {
		t.Fatal(err)
	}
	url := "redis://:hunter2@" + r.Addr()
	for _, args := range [][]string{
		{binary, "healthcheck", "--address", url},
		{binary, "healthcheck", "--address", r.Addr(), "--requirepass", "hunter2"},
		{binary, "healthcheck", "--address", r.Addr(), "--requirepass", "hunter2", "--ok-to-stop", "--ok-to-stop-timeout", "1s"},
		{binary, "advise", url},
		{binary, "run", "--url", url, "lock", "--", "true"},
		{cli, "-p", strconv.Itoa(r.Port), "-a", "hunter2", "PING"},
		{cli, "-h", url, "PING"},
		{cli, "-p", url, "PING"},
		{cli, "-u" + url, "PING"},
		{cli, "--tls=" + url, "PING"},
	} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); len(out) == 0 || strings.Contains(string(out), "hunter2") {
			t.Errorf("%q: %s (%v)", args[1:], out, err)
		}
	}
}
