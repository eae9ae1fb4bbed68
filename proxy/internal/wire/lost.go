package wire

import (
	"errors"
	"syscall"
)

// IsLost reports whether a read or a write failed because the client has reset the connection, or
// the kernel has given up on it.
func IsLost(err error) bool {
	switch errno, _ := errors.AsType[syscall.Errno](err); errno {
	case syscall.ECONNRESET, syscall.ECONNABORTED, syscall.EPIPE, syscall.ETIMEDOUT, syscall.EHOSTUNREACH, syscall.ENETUNREACH:
		return true
	}
	return false
}

// Lost reports whether a write has found the connection lost. From then on output counts as
// written, as if the network had dropped it.
func (w *Writer) Lost() bool { return w.lost }

// discardIfLost returns the error of a write, unless the connection is lost.
func (w *Writer) discardIfLost(err error) error {
	if err == nil || !IsLost(err) {
		return err
	}
	w.discard()
	return nil
}

func (w *Writer) discard() { w.lost, w.written = true, len(w.buf) }
