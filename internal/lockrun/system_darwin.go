package lockrun

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const suspendAwareClock = unix.CLOCK_MONOTONIC

func commandAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func (w *watchdog) startCommand(attributes *syscall.ProcAttr) (pid int, err error) {
	return spawn(w.Command, attributes, syscall.ForkExec)
}

// macOS has no subreaper, so an orphan cannot be told from a process of the caller.

func adoptOrphans()                                  {}
func setProcessName(string)                          {}
func processesInSession() (_ []process, listed bool) { return nil, false }
func readProcess(int) (_ process, exists bool)       { return process{}, false }
func becomeCommand(*os.File, *launch)                {}
func startWitness() (pid int)                        { return 0 }
