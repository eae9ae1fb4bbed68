package resp

import (
	"cmp"
	"time"
)

// Limits bounds what one connection may send.
type Limits struct {
	MaxBulk    int // bytes of one argument; 0: 16 MB
	MaxCommand int // bytes of one command as sent, headers included; 0: 32 MB

	// CommandTimeout is how long a client may take to send a command, from its
	// first byte to its last, and to log in, where [Guard.Authenticated] is not
	// called at once. It is measured while there is nothing to read. Zero means
	// as long as it likes.
	CommandTimeout time.Duration

	// Held is called with what a connection's buffers have grown or shrunk by, in
	// bytes; not for each change, but some 4 KiB exact. It must not block.
	Held func(delta int)
}

// No client of locks comes near these limits. The largest things such clients send
// are scripts of some 16 KB and, rarely, tokens of 1 MB; the most arguments are
// those of a DEL or a script that frees many keys at once.
//
// maxArgs is what Redis allowed until version 6. The defaults of [Limits] are below
// Redis's 512 MB and 1 GB, because a lock never needs them, and a few clients
// could fill the memory with them.
//
// The last three are Redis's own. Two came with the fix of CVE-2021-32675, where
// clients that had not logged in filled the memory with large headers.
const (
	maxArgs = 1 << 20 // arguments of one command

	// maxBatch is how many bytes of whole commands are handed out as one batch.
	// Some command reaches past it, if only a larger one; the next command then
	// begins another batch.
	maxBatch = 256 << 10

	maxLine    = 64 << 10 // bytes of an inline command, or of a length header
	unauthArgs = 10       // until [Guard.Authenticated]
	unauthBulk = 16 << 10
)

// OrDefault returns l with the defaults of the sizes that are zero.
func (l Limits) OrDefault() Limits {
	l.MaxBulk, l.MaxCommand = cmp.Or(l.MaxBulk, 16<<20), cmp.Or(l.MaxCommand, 32<<20)
	return l
}

// bounds are what a framer bounds, and the faults of going past it.
type bounds struct {
	args, bulk, command, line int

	tooManyArgs, tooLongBulk, tooLongCommand *ProtocolError
}

// policy is the limits of a listener in the form its guards use.
type policy struct {
	before, after bounds // of login
	batch         int
	timeout       time.Duration
	held          func(delta int)
}

// policy returns the policy for l.
func (l Limits) policy() *policy {
	l = l.OrDefault()
	after := bounds{
		args:           maxArgs,
		bulk:           l.MaxBulk,
		command:        l.MaxCommand,
		line:           maxLine,
		tooManyArgs:    errArrayLength.above(maxArgs, "arguments per command"),
		tooLongBulk:    errBulkLength.above(l.MaxBulk, "bytes per argument (--proto-max-bulk-len)"),
		tooLongCommand: errBulkLength.above(l.MaxCommand, "bytes per command (--client-query-buffer-limit)"),
	}
	before := after
	before.args, before.tooManyArgs = unauthArgs, errUnauthArrayLength
	before.bulk, before.tooLongBulk = unauthBulk, errUnauthBulkLength
	return &policy{before: before, after: after, batch: maxBatch, timeout: l.CommandTimeout, held: l.Held}
}
