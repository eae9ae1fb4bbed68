package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// console is the user's side of a terminal on which a shell script runs.
type console struct {
	t      *testing.T
	pty    *os.File
	unread string
	leader int // of the session
}

func startConsole(t *testing.T, script string, env ...string) *console {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	c := &console{t: t, pty: os.NewFile(uintptr(fd), "pty")}
	t.Cleanup(func() { _ = c.pty.Close() })
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	if err != nil || unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0) != nil {
		t.Fatalf("cannot unlock the terminal: %v", err)
	}
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tty.Close() }()
	// A test that was started in the background ignores SIGINT, and its children inherit that.
	shell := exec.CommandContext(t.Context(), "env", "--default-signal", "sh", "-c", script)
	shell.Env = append(os.Environ(), env...)
	shell.Stdin, shell.Stdout, shell.Stderr = tty, tty, tty
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	c.leader = shell.Process.Pid
	t.Cleanup(func() { endSession(shell) })
	return c
}

// answer waits for a prompt and types some keys.
func (c *console) answer(prompt, keys string) {
	c.t.Helper()
	_ = c.pty.SetDeadline(time.Now().Add(soon))
	for buffer := make([]byte, 1024); !strings.Contains(c.unread, prompt); {
		n, err := c.pty.Read(buffer)
		if c.unread += string(buffer[:n]); err != nil {
			c.t.Fatalf("got %q, %v, want %q", c.unread, err, prompt)
		}
	}
	_, c.unread, _ = strings.Cut(c.unread, prompt)
	if _, err := io.WriteString(c.pty, keys); err != nil {
		c.t.Fatal(err)
	}
}

func TestRunPassesTheTerminal(t *testing.T) {
	p := startProxy(t, startMasters(t, 3))
	const command = `"$RUN" run job -- sh -c 'echo name?; read a; echo got $a; read a; echo got $a; read a'`
	for name, line := range map[string]string{"interactive": command + "; echo code $?", "in a pipeline": "{ trap : INT; " + command + "; echo code $?; } | { trap '' INT; cat; }"} {
		t.Run(name, func(t *testing.T) {
			c := startConsole(t, "trap : INT; "+line+"; read a; echo shell got $a", "RUN="+binary, "REDLOCK_URL="+p.Addr)
			c.answer("name?", "one\n")
			c.answer("got one", "\x1atwo\n") // Ctrl-Z first
			c.answer("got two", "\x03")      // Ctrl-C
			c.answer("code 130", "three\n")
			c.answer("shell got three", "")
		})
	}
}
