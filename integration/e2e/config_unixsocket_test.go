package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// socketPath avoids t.TempDir, whose names can be too long for a socket.
func socketPath(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "socket")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "redis.sock")
}

// expectProgram runs a program, checks its exit code and a part of its output, and returns the output.
func expectProgram(t *testing.T, code int, want, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		t.Errorf("%s %q: got %q, %v; want %q and exit code %d", program, args, out, err, want, code)
	}
	return string(out)
}

func TestClientsOnUnixSockets(t *testing.T) {
	python := redisPy(t)
	if exec.Command("php", "--ri", "redis").Run() != nil {
		missing(t, "phpredis")
	}
	m, backend, first, second := startMasters(t, 3), socketPath(t), socketPath(t), socketPath(t)
	startRedis(t, "--unixsocket", backend, "--unixsocketperm", "770")
	for _, path := range []string{first, second} {
		startProxy(t, m, "--unixsocket", path, "--unixsocketperm", "770", "--data", "unix://"+backend, "--lock-keys", "job")
	}
	for _, paths := range [][2]string{{first, second}, {backend, backend}} {
		path := paths[0]
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o770 {
			t.Errorf("got %+v, %v; want mode 770", info, err)
		}
		expectProgram(t, 0, "", python, "../clients/python/lock_cycle.py", "unix://"+path)
		expectProgram(t, 0, "[true,false,0,1,true,1000000]", "php", "../clients/php/socket.php", path, paths[1])
		expectProgram(t, 0, "1000000", "redis-cli", "-s", backend, "strlen", "cache")
		expectProgram(t, 0, " addr="+path+":0 laddr="+path+":0 ", "redis-cli", "-s", path, "client", "info")
	}
	expectProgram(t, 0, "", binary, "healthcheck", "--address", "unix://"+first)
	expectProgram(t, 0, "string", binary, "run", "--url", "unix://"+first+"?db=2", "job", "--", "redis-cli", "-s", second, "-n", "2", "type", "job")
	expectProgram(t, 0, "name a master as host:port", "redis-cli", "-s", first, "redlock", "masters", "add", "unix://"+backend)
}

func TestSocketFileThroughACrashAndAStop(t *testing.T) {
	path := socketPath(t)
	flags := []string{"redis-server", "--port", "0", "--unixsocket", path}
	startUntilReady(t, flags...).Kill()
	expectProgram(t, 1, "refused", binary, append(flags, "healthcheck")...)
	p := startUntilReady(t, flags...)
	if code, log := runProxy(t, nil, flags...); code != 1 || !strings.Contains(log, "is in use") {
		t.Errorf("a second proxy: got exit code %d and %q", code, log)
	}
	expectProgram(t, 0, "", binary, append(flags, "healthcheck")...)
	expectProgram(t, 0, path, "redis-cli", "-s", path, "config", "get", "unixsocket")
	p.Signal(syscall.SIGTERM)
	if code, err := p.Wait(soon); code != 0 || err != nil || !strings.Contains(p.Log(), "redis-cli -s '"+path+"' set") {
		t.Errorf("got exit code %d, %v\n%s", code, err, p.Log())
	}
	expectProgram(t, 1, "no such file", binary, append(flags, "healthcheck")...)
}

func TestBlockedClientLeavesAUnixSocket(t *testing.T) {
	path := socketPath(t)
	p := startProxy(t, nil, "--unixsocket", path)
	awaitBlocked := func(want bool) {
		eventually(t, soon, func() error {
			if list := do(t, p.Addr, "CLIENT", "LIST"); strings.Contains(list, "flags=b") != want {
				return fmt.Errorf("got %s, want a blocked client: %v", list, want)
			}
			return nil
		})
	}
	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(harness.Command("BLPOP", "queue", "0")); err != nil {
		t.Fatal(err)
	}
	awaitBlocked(true)
	_ = conn.Close()
	awaitBlocked(false)
}

// startUntilReady starts a proxy that may have no plaintext port.
func startUntilReady(t *testing.T, args ...string) *harness.Process {
	t.Helper()
	p, err := harness.Start(binary, args)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	eventually(t, soon, func() error {
		if !strings.Contains(p.Log(), "Ready to accept connections") {
			return fmt.Errorf("not ready:\n%s", p.Log())
		}
		return nil
	})
	return p
}
