package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

const (
	// buildsVariable passes the builds to the isolated process, which cannot download modules.
	buildsVariable = "COMPARE_BUILDS"
	// memoryDir has the servers' files, so that they do not share a disk.
	memoryDir = "/dev/shm"
)

// isolate finds the builds, and runs this program again in new network and mount namespaces. Its
// servers thus reach no other machine, and leave neither a route nor a file behind.
func isolate(o options) error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	dir, err := os.MkdirTemp("", "redlock-compare-build-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	var b builds
	for s, name := range []string{buildSystem: o.build, baselineSystem: o.baseline} {
		if b[s], err = findBuild(name, dir); err != nil {
			return err
		}
	}
	encoded, err := json.Marshal(b)
	if err != nil {
		return err
	}
	child := exec.Command("/proc/self/exe", os.Args[1:]...)
	child.Env = append(os.Environ(), buildsVariable+"="+string(encoded), "NO_PROXY=*")
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // the child dies with the thread that has started it
	return child.Run()
}

func isIsolated() bool { return os.Getenv(buildsVariable) != "" }

// completeIsolation is the child's part of [isolate].
func completeIsolation() (b builds, err error) {
	if err := syscall.Mount("tmpfs", memoryDir, "tmpfs", 0, ""); err != nil {
		return b, fmt.Errorf("mount %s: %w", memoryDir, err)
	}
	err = json.Unmarshal([]byte(os.Getenv(buildsVariable)), &b)
	return b, err
}
