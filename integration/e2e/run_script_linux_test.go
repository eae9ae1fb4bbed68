package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// site is a directory in which scripts run. In them, "$LOCK command" runs a command under the
// runner or under flock, and $SH is the shell.
type site struct {
	t          *testing.T
	dir, shell string
	proxy      string
	control    bool // $LOCK is flock
}

// inEachShell runs a test with the runner. The lock is named after the directory.
func inEachShell(t *testing.T, proxy string, test func(site)) {
	for _, shell := range []string{"sh", "bash"} {
		t.Run(shell, func(t *testing.T) { test(site{t: t, dir: t.TempDir(), shell: shell, proxy: proxy}) })
	}
}

// besideFlock also runs it with flock as the control.
func besideFlock(t *testing.T, name, proxy string, test func(site)) {
	t.Run(name+"/flock", func(t *testing.T) { inEachShell(t, proxy, func(s site) { s.control = true; test(s) }) })
	t.Run(name+"/run", func(t *testing.T) { inEachShell(t, proxy, test) })
}

func (s site) environ() []string {
	lock := binary + " run " + s.dir + " --"
	if s.control {
		flock, err := exec.LookPath("flock")
		if err != nil {
			s.t.Fatal(err)
		}
		lock = flock + " " + s.dir
	}
	return []string{"LOCK=" + lock, "RUN=" + binary, "SH=" + s.shell, "SITE=" + s.dir, "REDLOCK_URL=" + s.proxy}
}

// write creates a script, which is not executable.
func (s site) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text+"\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s site) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.dir, name))
	return string(text)
}

func (s site) number(name string) int {
	s.t.Helper()
	return awaitNumber(s.t, s.dir, name)
}

func (s site) await(name, want string) {
	s.t.Helper()
	eventually(s.t, 3*soon, func() error {
		if got := s.read(name); !strings.Contains(got, want) {
			return fmt.Errorf("%s: got %q, want %q; the output is %q", name, got, want, s.read("log"))
		}
		return nil
	})
}

func (s site) expect(name, want string) {
	s.t.Helper()
	if got := s.read(name); got != want {
		s.t.Errorf("%s: got %q, want %q; the output is %q", name, got, want, s.read("log"))
	}
}

func (s site) held() bool {
	if s.control {
		return exec.Command("flock", "-n", s.dir, "true").Run() != nil
	}
	return do(s.t, s.proxy, "EXISTS", s.dir) != ":0"
}

// start runs a script as the leader of a new session. Its output goes to the file "log".
func (s site) start(script string, env ...string) (leader int) {
	s.t.Helper()
	cmd := exec.Command("env", "--default-signal", s.shell, "-c", "exec >log 2>&1; "+script)
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Setsid: true}
	cmd.Env = append(append(os.Environ(), s.environ()...), env...)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { endSession(cmd) })
	return cmd.Process.Pid
}

// console runs a script on a terminal.
func (s site) console(script string) *console {
	s.write("caller", script)
	return startConsole(s.t, `cd "$SITE"; exec $SH caller`, s.environ()...)
}

// endSession reaps the leader last, so that its ID still names the session.
func endSession(leader *exec.Cmd) {
	signalEach(syscall.SIGKILL, sessionOf(leader.Process.Pid)...)
	_ = leader.Wait()
}

func sessionOf(leader int) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			if session, _ := unix.Getsid(pid); session == leader && running(pid) {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

func signalEach(s syscall.Signal, pids ...int) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, s)
	}
}

func awaitEnd(t *testing.T, pid int) {
	t.Helper()
	eventually(t, 3*soon, func() error {
		if running(pid) {
			return errors.New("the process still runs")
		}
		return nil
	})
}
