package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestProcessListShowsNoPassword(t *testing.T) {
	cmd, address := serving(t, "--requirepass", "hush", "--data=redis://:hush@"+freeListener(t).Addr().String())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	listed, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", cmd.Process.Pid))
	if err != nil || strings.Contains(string(listed), "hush") || !strings.Contains(string(listed), "--requirepass\x00****\x00") {
		t.Errorf("got %q, %v; want asterisks instead of the passwords", listed, err)
	}
	if out, err := command(t.Context(), "healthcheck", "--listen", address, "--requirepass", "hush").CombinedOutput(); err != nil {
		t.Errorf("the password no longer works: %v\n%s", err, out)
	}
}
