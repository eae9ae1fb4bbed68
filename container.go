package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// The image links the names of Redis's and Valkey's server and CLI to this program.
const imageEntrypoint = "/redlock-proxy"

func isProgram(path string, names ...string) bool { return slices.Contains(names, filepath.Base(path)) }

func isServer(path string) bool { return isProgram(path, "redis-server", "valkey-server") }

func isCLI(path string) bool { return isProgram(path, "redis-cli", "valkey-cli") }

func startsShell(args []string) bool { return len(args) > 0 && isProgram(args[0], "sh") }

// execShell replaces this process, so that the container's signals reach what the shell executes.
func execShell(args []string) error {
	path, err := exec.LookPath(args[0])
	if err != nil {
		return fmt.Errorf("%w; only the Dockerfile's default image has a shell", err)
	}
	// A YAML block ends in a newline, after which BusyBox would stay as the last command's parent.
	if len(args) == 3 && strings.HasPrefix(args[1], "-") && !strings.HasSuffix(args[2], "\\\n") {
		args[2] = strings.TrimSuffix(args[2], "\n")
	}
	return syscall.Exec(path, args, os.Environ())
}

// arguments returns the command line to parse.
func arguments() []string {
	args := os.Args[1:]
	switch {
	case isServer(os.Args[0]):
		return append([]string{"redis-server"}, args...)
	case slices.Equal(os.Args, []string{imageEntrypoint, "healthcheck"}):
		return append(containerArguments("1"), args...)
	}
	return args
}

// containerArguments returns the arguments of the proxy that a process is or has started. The
// image's HEALTHCHECK inherits only the container's environment, and would miss a --port.
func containerArguments(pid string) []string {
	line, err := os.ReadFile("/proc/" + pid + "/cmdline")
	if err != nil {
		return nil
	}
	args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
	for i, arg := range args { // an init process may come first
		switch {
		case arg == imageEntrypoint && !startsShell(args[i+1:]):
			return args[i+1:]
		case isServer(arg):
			return args[i:]
		case startsShell(args[i:]):
			if expanded := childArguments(pid); expanded != nil {
				return expanded
			}
		}
	}
	return nil
}

func childArguments(pid string) []string {
	children, _ := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children") // some kernels lack this file
	for child := range strings.FieldsSeq(string(children)) {
		if args := containerArguments(child); args != nil {
			return args
		}
	}
	return nil
}
