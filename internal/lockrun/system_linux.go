package lockrun

import (
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const suspendAwareClock = unix.CLOCK_BOOTTIME

// commandAttributes has the kernel kill the command when the calling thread ends, even if the
// runner is killed with the watchdog.
func commandAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// adoptOrphans keeps this process an ancestor of all its descendants.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// setProcessName sets the name that killall and pkill match.
func setProcessName(name string) { _ = os.WriteFile("/proc/self/comm", []byte(name), 0) }

// hasProcessTable reports whether /proc is mounted, and belongs to this PID namespace.
func hasProcessTable() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
}

// processesInSession lists the session of this process.
func processesInSession() (found []process, listed bool) {
	entries, err := os.ReadDir("/proc")
	if err != nil || !hasProcessTable() {
		return nil, false
	}
	own, _ := unix.Getsid(0)
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if session, err := unix.Getsid(pid); err != nil || session != own {
			continue
		}
		if p, exists := readProcess(pid); exists {
			found = append(found, p)
		}
	}
	return found, true
}

func readProcess(pid int) (_ process, exists bool) {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	text := string(stat)
	begin, end := strings.IndexByte(text, '('), strings.LastIndexByte(text, ')') // the name may contain both
	fields := strings.Fields(text[end+1:])
	const state, parent, group, flags, threads, started, ignored = 0, 1, 2, 6, 17, 19, 30 // see proc_pid_stat(5)
	const exiting = 0x4                                                                   // PF_EXITING
	if begin < 0 || end < begin || len(fields) <= ignored {
		return process{}, false
	}
	number := func(field int) uint64 {
		n, _ := strconv.ParseUint(fields[field], 10, 64)
		return n
	}
	return process{
		pid: pid, parent: int(number(parent)), group: int(number(group)), started: number(started), name: text[begin+1 : end],
		exiting:          number(flags)&exiting != 0,
		zombie:           fields[state] == "Z" && number(threads) <= 1, // the state is that of the main thread
		ignoresInterrupt: number(ignored)&(1<<(syscall.SIGINT-1)) != 0,
	}, true
}
