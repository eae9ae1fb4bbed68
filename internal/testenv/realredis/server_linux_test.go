package realredis

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestServerEndsWithAKilledTest(t *testing.T) {
	const inside = "REDLOCK_PROXY_TEST_IS_KILLED"
	if os.Getenv(inside) != "" {
		s := Run(t)
		fmt.Println(s.Addr, s.cmd.Process.Pid)
		t.Fatal(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}
	skipWithoutServer(t)
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	dir := t.TempDir() // the child cannot remove its files
	child.Env = append(os.Environ(), inside+"=1", "TMPDIR="+dir, "GOTMPDIR="+dir)
	child.SysProcAttr = testenv.DieWithParent()
	output, exit := child.Output()
	orphan, pid := Server{}, 0
	if _, err := fmt.Sscan(string(output), &orphan.Addr, &pid); err != nil {
		t.Fatalf("got %q, %v; want an address and a process ID", output, exit)
	}
	t.Cleanup(func() {
		if t.Failed() {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended by now
		}
	})
	Await(t, "the server has ended", func() bool { return orphan.Try("PING") == "" })
}
