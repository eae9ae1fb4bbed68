// Package socket reads and writes sockets without telling Go's scheduler.
//
// That gets ready for a system call that takes long: the processor can be given to
// others meanwhile, which wakes a thread, and has to be won back. But a socket of Go's
// never waits. It takes or gives what it can at once, and the rest is the netpoller's.
// Where most of the work is small messages, that is a fifth of all processor time.
package socket
