// Package lockrun runs a command while it holds a lock, like flock(1).
//
// Three processes take part:
//
//   - The runner acquires the lock, renews its lease and forwards signals.
//   - The command leads a process group of its own.
//   - The watchdog is this program again, in a session of its own. It stops that group before the
//     lease ends, or when the runner dies. It does not depend on the runner being scheduled.
//
// A lease counts from the moment its request was sent, on a clock that all processes share and
// that continues while the machine is suspended.
package lockrun
