// Package lockrun runs a command while it holds a lock, like flock(1).
//
// Three processes take part. Each is the parent of the next, and all share the caller's session,
// so that the command can use the terminal:
//
//   - The runner acquires the lock and renews its lease. It stays in the caller's process group.
//   - The watchdog is this program again, in a group of its own. It starts the command, forwards
//     signals, and stops the job before the lease ends or when the runner dies. It never waits for
//     the runner, the network or the standard streams.
//   - The command leads a third group.
//
// The job is the command and its descendants in that session. On Linux the watchdog adopts the job's
// orphans, and the runner adopts them if the watchdog dies, so either can find and stop the job
// alone. Without /proc, the job is the command's process group.
//
// With a terminal, Linux has a fourth process, which notices Ctrl-C; see startWitness.
//
// A lease counts from the moment its request was sent, on a clock that all processes share and
// that continues while the machine is suspended.
package lockrun
