package dial

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"unsafe"
)

// ErrLost is for who speaks over a connection that is gone. Nothing was sent then.
var ErrLost = errors.New("connection lost")

// Conn speaks RESP2 with a server, one question at a time. What the server says
// is measured before anybody parses it, and kept only as far as it was asked for.
type Conn struct {
	net.Conn
	in     []byte // what was read, …
	used   int    // … and how much of it was returned
	framer Framer
}

// Ask sends n commands and returns their replies, which are good until it is called
// again. [ErrLost] says that nothing was sent.
func (r *Conn) Ask(commands []byte, n int) (replies string, err error) {
	switch sent, err := r.Write(commands); {
	case err != nil && sent == 0:
		return "", ErrLost
	case err != nil:
		return "", err
	}
	replies, err = r.Receive(n)
	if err == nil && len(r.in) > r.used {
		err = Unasked(r.in[r.used:])
	}
	return replies, err
}

// Receive reads n replies, which are good until it is called again.
func (r *Conn) Receive(n int) (replies string, err error) {
	if r.used == len(r.in) {
		if r.in, r.used = r.in[:0], 0; cap(r.in) > KeptBuffer {
			r.in = nil
		}
	}
	for first := r.used; ; {
		for n > 0 {
			size, err := r.framer.Next(r.in[r.used:])
			if err != nil {
				return "", err
			}
			if size == 0 {
				break
			}
			r.used += size
			n--
		}
		if n == 0 {
			said := r.in[first:r.used]
			return unsafe.String(unsafe.SliceData(said), len(said)), nil
		}
		if first > 0 {
			r.in = append(r.in[:0], r.in[first:]...)
			r.used, first = r.used-first, 0
		}
		if err := r.read(); err != nil {
			return "", err
		}
	}
}

// Await blocks until there is something to receive. It invalidates earlier replies.
func (r *Conn) Await() error {
	_, err := r.Receive(0)
	for err == nil && r.used == len(r.in) {
		err = r.read()
	}
	return err
}

// Buffered returns the bytes that were read from the server but not received yet.
func (r *Conn) Buffered() []byte { return r.in[r.used:] }

func (r *Conn) read() error {
	if len(r.in) > longestReplies {
		return errTooLong
	}
	if cap(r.in)-len(r.in) < 4<<10 { // an announced length only limits the growth
		r.in = slices.Grow(r.in, min(r.framer.missing, 7*len(r.in))+4<<10)
	}
	n, err := r.Read(r.in[len(r.in):cap(r.in)])
	r.in = r.in[:len(r.in)+n]
	if n > 0 {
		return nil
	}
	return err
}

// Do sends commands and returns their replies, which the caller may keep.
func (r *Conn) Do(commands ...[]string) ([]Reply, error) {
	var out []byte
	for _, args := range commands {
		out = AppendCommand(out, args...)
	}
	rest, err := r.Ask(out, len(commands))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", commands[0][0], err)
	}
	r.in, r.used = nil, 0
	replies := make([]Reply, len(commands))
	for i := range replies {
		replies[i], rest = Cut(rest)
	}
	return replies, nil
}

// WhyLost is why a connection ends on which an error happened.
func WhyLost(err error) string {
	if b, ok := errors.AsType[breach](err); ok {
		return b.Error()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "no answer in time"
	}
	return ErrLost.Error()
}

// AppendCommand appends a command as servers read it, …
func AppendCommand(out []byte, args ...string) []byte {
	return AppendArgs(AppendHead(out, '*', len(args)), args...)
}

// … AppendArgs some arguments of one, …
func AppendArgs(out []byte, args ...string) []byte {
	for _, a := range args {
		out = append(append(AppendHead(out, '$', len(a)), a...), '\r', '\n')
	}
	return out
}

// … and AppendHead the head of a string or an array.
func AppendHead(out []byte, kind byte, n int) []byte {
	if n < 10 {
		return append(out, kind, byte('0'+n), '\r', '\n')
	}
	return append(strconv.AppendInt(append(out, kind), int64(n), 10), '\r', '\n')
}
