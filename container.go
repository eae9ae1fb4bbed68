package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The image links the names redis-server and redis-cli to this program.
const imageEntrypoint = "/redlock-proxy"

func invokedAs(name string) bool { return filepath.Base(os.Args[0]) == name }

// arguments returns the command line to parse.
func arguments() []string {
	args := os.Args[1:]
	switch {
	case invokedAs("redis-server"):
		return append([]string{"redis-server"}, args...)
	case slices.Equal(os.Args, []string{imageEntrypoint, "healthcheck"}):
		return append(containerArguments(), args...)
	}
	return args
}

// containerArguments returns the arguments of the container's main process. The
// image's HEALTHCHECK inherits only its environment, and would miss a --port.
func containerArguments() []string {
	line, err := os.ReadFile("/proc/1/cmdline")
	if err != nil {
		return nil
	}
	args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
	for i, arg := range args { // an init process may come first
		switch {
		case arg == imageEntrypoint:
			return args[i+1:]
		case filepath.Base(arg) == "redis-server":
			return args[i:]
		}
	}
	return nil
}
