package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// arm64Launcher runs the program beside it. It uses exec, so that signals reach the emulator.
const arm64Launcher = `#!/bin/sh
exec qemu-aarch64-static "$0.arm64" "$@"
`

// BuildArm64 is [Build] for linux/arm64. It returns the path of a script that runs the program in
// QEMU's user mode, which does not reproduce ARM's weaker memory order. The host must be linux/amd64.
func BuildArm64(root, dir string) (string, error) {
	if host := runtime.GOOS + "/" + runtime.GOARCH; host != "linux/amd64" {
		return "", fmt.Errorf("emulating arm64 needs a linux/amd64 host, not %s; on arm64, run the other steps natively", host)
	}
	if _, err := exec.LookPath("qemu-aarch64-static"); err != nil {
		return "", fmt.Errorf("install qemu-user-static: %w", err)
	}
	launcher := filepath.Join(dir, "redlock-proxy")
	if err := compileFor(root, launcher+".arm64", []string{"GOARCH=arm64"}); err != nil {
		return "", err
	}
	return launcher, os.WriteFile(launcher, []byte(arm64Launcher), 0o700)
}
