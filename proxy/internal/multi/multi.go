// Package multi holds a connection's state between MULTI and EXEC. A transaction starts
// locally, where its commands are queued. It becomes remote if it turns out to belong to
// the data backend, which then does the queueing.
package multi

import "redlock-proxy/internal/fault"

// Transaction belongs to the connection's reader. The zero value is no transaction.
type Transaction struct {
	local, remote, failed bool
	cause                 fault.Cause // of the first failure

	seq        uint64
	key        []byte
	queue      [][][]byte
	size, args int
}

// Begin starts a local transaction whose MULTI is in pipeline slot seq.
func (t *Transaction) Begin(seq uint64) { *t = Transaction{local: true, seq: seq} }

// Add queues a command of size bytes, unless the transaction has failed.
func (t *Transaction) Add(args [][]byte, size int) {
	if !t.failed {
		t.queue = append(t.queue, args)
		t.size += size
		t.args += len(args)
	}
}

// Pin records a lock key, which ties the transaction to the masters.
func (t *Transaction) Pin(key []byte) { t.key = key }

// Forward makes the transaction remote because of a non-lock key.
func (t *Transaction) Forward(key []byte) {
	t.local, t.remote = false, true
	t.key = key
}

// Fail makes EXEC abort. Outside a transaction it does nothing.
func (t *Transaction) Fail(cause fault.Cause) {
	if !t.failed {
		t.failed = t.local || t.remote
		t.cause = cause
		t.queue = nil
	}
}

// Aborted returns the reply to the EXEC of a failed transaction.
func (t *Transaction) Aborted() *fault.Error {
	return fault.New(t.cause, "EXECABORT Transaction discarded because of previous errors.")
}

// Reset ends the transaction.
func (t *Transaction) Reset() { *t = Transaction{} }

// Local reports whether the proxy is queueing commands.
func (t *Transaction) Local() bool { return t.local }

// Remote reports whether the data backend is queueing commands.
func (t *Transaction) Remote() bool { return t.remote }

// Failed reports whether EXEC must abort.
func (t *Transaction) Failed() bool { return t.failed }

// Seq returns the argument of Begin.
func (t *Transaction) Seq() uint64 { return t.seq }

// Key returns the argument of Pin or Forward, or nil.
func (t *Transaction) Key() []byte { return t.key }

// Queue returns the arguments of the queued commands.
func (t *Transaction) Queue() [][][]byte { return t.queue }

// Size returns the bytes of the commands that were queued.
func (t *Transaction) Size() int { return t.size }

// Memory is Size plus a slice header for each argument.
func (t *Transaction) Memory() int { return t.size + 24*t.args }
