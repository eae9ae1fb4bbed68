package e2e

import (
	"bufio"
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
)

const readyLine = "* Ready to accept connections\n"

// startUntilReadyLine starts the program with the image's variables, and reads only standard output.
func startUntilReadyLine(t *testing.T, addr string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), soon)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = []string{"REDLOCK_LISTEN=" + addr, "REDLOCK_PROTECTED_MODE=false"}
	cmd.SysProcAttr = testenv.DieWithParent()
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

func TestProxyServesIfNobodyReadsTheReadyLine(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(r, w *os.File){
		"closed": func(r, _ *os.File) { _ = r.Close() },
		"full": func(_, w *os.File) {
			_ = w.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
			_, _ = w.Write(make([]byte, 2<<20))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			spoil(r, w)
			addr := freeAddr(t)
			cmd := exec.CommandContext(t.Context(), binary, "--listen", addr)
			cmd.Stdout, cmd.Env = w, []string{}
			cmd.SysProcAttr = testenv.DieWithParent()
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _, _, _ = cmd.Wait(), r.Close(), w.Close() })
			eventually(t, soon, func() error {
				conn, err := net.Dial("tcp", addr)
				if err != nil {
					return err
				}
				return conn.Close()
			})
			expectReplies(t, dial(t, addr), "SET a t NX PX 60000; DEL a", "OK :1")
		})
	}
}
