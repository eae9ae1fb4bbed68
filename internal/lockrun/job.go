//go:build linux || darwin

package lockrun

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"syscall"
)

// process is a row of the process table. With pid 0, it stands for a group whose members are unknown.
type process struct {
	pid, parent, group int
	started            uint64 // with pid, it identifies the process
	name               string
	exiting            bool // its main thread has begun to exit
	zombie             bool
	ignoresInterrupt   bool

	alone bool // others in its group must not get its signals
}

func (p process) is(other process) bool { return p.pid == other.pid && p.started == other.started }

// job finds the processes that must not outlive the lock.
type job struct {
	root    int       // their common ancestor, which adopts their orphans
	command int       // also its group; 0 if not known
	foreign []process // descendants of root that the caller started
	witness int       // is in the command's group, but no part of the job
}

// members returns the job's processes, oldest first. They include the zombies among root's children.
// So if root does not reap meanwhile, a process that forks and exits during the search leaves a
// trace, and an empty result means that the job is gone.
func (j *job) members() []process {
	candidates, listed := processesInSession()
	var found []process
	shared := map[int]bool{}
	for _, p := range candidates {
		switch {
		case p.pid == j.witness, p.zombie && p.parent != j.root:
		case j.includes(p):
			found = append(found, p)
		default:
			shared[p.group] = true
		}
	}
	for i := range found {
		found[i].alone = shared[found[i].group] || found[i].group <= 1 // kill(2) reserves 0 and -1
	}
	if len(found) == 0 && j.command > 0 {
		// /proc may hide the processes of other users.
		if err := syscall.Kill(-j.command, 0); err == syscall.EPERM || err == nil && !listed {
			return []process{{group: j.command}}
		}
	}
	slices.SortFunc(found, func(a, b process) int { return cmp.Or(cmp.Compare(a.started, b.started), a.pid-b.pid) })
	return found
}

// includes reports whether p descends from root, and not from a foreign process or its group.
func (j *job) includes(p process) bool {
	for p.parent != j.root {
		parent, exists := readProcess(p.parent)
		if !exists || parent.started > p.started {
			// The parent is hidden or has just ended. In the second case, p has a new one.
			if parent, exists = readProcess(p.pid); !exists || parent.parent == p.parent {
				return false
			}
		}
		p = parent
	}
	return !slices.ContainsFunc(j.foreign, func(f process) bool {
		current, exists := readProcess(f.pid)
		return exists && current.is(f) && current.group == p.group
	})
}

// signalAll sends s to each process once. It prefers whole groups, because no fork escapes that.
func signalAll(processes []process, s syscall.Signal) {
	signaled := map[int]bool{}
	for _, p := range processes {
		if signaled[p.group] {
			continue
		}
		switch current, exists := readProcess(p.pid); {
		case p.pid == 0:
			send(-p.group, s)
		case !exists || !current.is(p): // its ID may have been reused
		case p.alone || current.group != p.group:
			send(p.pid, s)
		default:
			signaled[p.group] = true
			send(-p.group, s)
		}
	}
}

// describe names some processes for a message.
func describe(processes []process) string {
	const most = 5
	var names []string
	for _, p := range processes[:min(len(processes), most)] {
		if p.pid == 0 {
			return fmt.Sprintf("process group %d", p.group)
		}
		names = append(names, fmt.Sprintf("%q (%d)", p.name, p.pid))
	}
	if len(processes) > most {
		names = append(names, fmt.Sprintf("and %d more", len(processes)-most))
	}
	return strings.Join(names, ", ")
}
