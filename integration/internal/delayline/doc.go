// Package delayline delays TCP traffic for benchmarks, at little CPU cost.
//
// A real network takes no CPU time from the servers under test. harness.Relay does: it needs
// two goroutines and a timer per direction. A [Line] carries all its connections on one thread,
// with one read and one write per packet. It injects no faults, and needs Linux 5.11.
package delayline
