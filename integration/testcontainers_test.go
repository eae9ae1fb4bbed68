package integration

import (
	"bufio"
	"context"
	"net"
	"os/exec"
	"strings"
	"testing"
)

const readyLine = "* Ready to accept connections\n"

// startUntilReadyLine starts the program with the image's variables, and reads only standard output.
func startUntilReadyLine(t *testing.T, addr string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = []string{"REDLOCK_LISTEN=" + addr, "REDLOCK_PROTECTED_MODE=false"}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != readyLine {
		t.Fatalf("got %q, %v; want %q", line, err, readyLine)
	}
}

func TestCommandLinesOfTestcontainers(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"Go, Java and Rust": nil,
		"Go WithLogLevel":   {"--loglevel", "warning"},
		"Node":              {"redis-server"},
		"Node withPassword": {"redis-server", "--requirepass secret"},
	} {
		t.Run(name, func(t *testing.T) {
			addr := freeAddr(t)
			startUntilReadyLine(t, addr, args...)
			c := dial(t, addr)
			if strings.HasSuffix(name, "Password") {
				expect(t, c, "+OK", "AUTH", "secret")
			}
			expectReplies(t, c, "SET a t NX PX 60000 | HSET h f 1 | REDLOCK LOCK b t 60000", `OK :1 :\d+`)
		})
	}
	t.Run("Go WithTLS", func(t *testing.T) {
		addr, ca := freeAddr(t), newPKI(t)
		_, port, _ := net.SplitHostPort(addr)
		startUntilReadyLine(t, addr, ca.flags(port, "--port", "0", "--tls-auth-clients", "yes")...)
		expectReplies(t, dialTLS(t, addr, ca.config(t, ca.client)), "SET a t NX PX 60000", "OK")
	})
}

func TestJSONLogHasNoReadyLine(t *testing.T) {
	t.Parallel()
	p := startProxyOn(t, nil, "--log-format", "json")
	do(t, p.Addr, "PING")
	if p.Kill(); strings.Contains(p.Log(), readyLine) {
		t.Error("the output is not all JSON")
	}
}
