package realredis

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
)

// Server is a real redis-server of one test. One that has an address only was not
// run here.
type Server struct {
	t    testing.TB
	Addr string
	args []string
	cmd  *exec.Cmd
}

// Run runs a redis-server on a free port until the test ends. Nothing is written
// to disk, unless args, which come last, say so.
func Run(t testing.TB, args ...string) *Server {
	t.Helper()
	skipWithoutServer(t)
	port := freePort(t)
	s := &Server{t: t, Addr: "127.0.0.1:" + port}
	s.args = append([]string{"--bind", "127.0.0.1", "--port", port,
		"--save", "", "--appendonly", "no", "--dir", t.TempDir(), "--loglevel", "warning"}, args...)
	t.Cleanup(s.Kill) // also if it never answers
	s.Start()
	return s
}

func skipWithoutServer(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil && os.Getenv("CI") == "" {
		t.Skip("needs redis-server (Debian: apt-get install redis-server)")
	}
}

// Start runs the server again that was killed.
func (s *Server) Start() {
	s.t.Helper()
	cmd := exec.Command("redis-server", s.args...)
	cmd.SysProcAttr = testenv.DieWithParent()
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
	Await(s.t, "redis-server "+s.Addr, func() bool {
		return strings.HasPrefix(s.Try("PING"), "+PONG") || strings.HasPrefix(s.Try("PING"), "-NOAUTH")
	})
}

// Await polls until a condition holds, for at most a minute.
func Await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); {
		waited := time.Since(began)
		if waited > time.Minute {
			t.Fatalf("waited a minute in vain: %s", what)
		}
		// Frequent polls would take the CPU from the work that they wait for.
		time.Sleep(min(2*time.Millisecond+waited/10, 50*time.Millisecond))
	}
}

// Kill ends the server without a chance to save anything.
func (s *Server) Kill() {
	if s.cmd != nil {
		s.cmd.Process.Kill()
		s.cmd.Wait()
		s.cmd = nil
	}
}

// Terminate lets the server write its files.
func (s *Server) Terminate() {
	s.Signal(syscall.SIGTERM)
	s.cmd.Wait()
	s.cmd = nil
}

// Signal sends the server a signal.
func (s *Server) Signal(sig syscall.Signal) {
	if err := s.cmd.Process.Signal(sig); err != nil {
		s.t.Error(err)
	}
}

// Try sends an inline command on a connection of its own and returns the first
// line of the reply, or an empty one.
func (s *Server) Try(command string) string {
	conn, err := net.Dial("tcp", s.Addr)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintf(conn, "%s\r\n", command)
	line, _ := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(line)
}

// Must is Try for a command that has to succeed.
func (s *Server) Must(command string) string {
	s.t.Helper()
	line := s.Try(command)
	if line == "" || line[0] == '-' {
		s.t.Fatalf("%s on %s: got %q", command, s.Addr, line)
	}
	return line
}
