//go:build linux || darwin

package lockrun

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const defaultPath = "/bin:/usr/bin" // as in glibc

// search calls try with each file that name may stand for, by the rules of execvp(3).
func search(name string, try func(path string) error) error {
	if name == "" || strings.Contains(name, "/") {
		return try(name)
	}
	path, set := os.LookupEnv("PATH")
	if !set {
		path = defaultPath
	}
	var result error = syscall.ENOENT
	for dir := range strings.SplitSeq(path, ":") {
		switch err := try(cmp.Or(dir, ".") + "/" + name); err {
		case syscall.EACCES:
			result = err
		case syscall.ENOENT, syscall.ENOTDIR, syscall.ESTALE, syscall.ENODEV, syscall.ETIMEDOUT:
		default:
			return err
		}
	}
	return result
}

// checkCommand finds a mistyped command before the runner queues for the lock.
func checkCommand(name string) error { return search(name, checkExecutable) }

func checkExecutable(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return syscall.EACCES
	}
	return unix.Faccessat(unix.AT_FDCWD, path, unix.X_OK, unix.AT_EACCESS)
}

// spawn starts a command. The shell runs a file without "#!".
func spawn(args [][]byte, attributes *syscall.ProcAttr, exec func(string, []string, *syscall.ProcAttr) (int, error)) (pid int, err error) {
	var command []string
	for _, arg := range args {
		command = append(command, string(arg))
	}
	err = search(command[0], func(path string) (err error) {
		if err = checkExecutable(path); err != nil { // each fork may take the terminal
			return err
		}
		if pid, err = exec(path, command, attributes); err == syscall.ENOEXEC {
			pid, err = exec("/bin/sh", slices.Concat([]string{"/bin/sh", path}, command[1:]), attributes)
		}
		return err
	})
	return pid, err
}

func cannotStart(name string, err error) *failure {
	code := ExitNotExecutable
	if errors.Is(err, fs.ErrNotExist) {
		code = ExitNotFound
	}
	return failf(code, "cannot execute %q: %w", name, err)
}
