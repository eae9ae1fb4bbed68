package data

import (
	"cmp"
	"errors"
	"strings"
)

// framer finds where a reply ends, in RESP2 or RESP3, whatever pieces it comes in. It
// keeps nothing of it. The zero framer is at the beginning of a reply.
type framer struct {
	values int64 // that are still to come
	skip   int64 // bytes of the string that it is in, its line end included
	kind   byte  // of the line that it is in, 0 between two
	number int64 // that the line has spelled so far
	minus  bool
	nested bool // the reply's first line has ended
}

// errNonsense ends a connection: where the next reply begins is not known.
var errNonsense = errors.New("protocol error: not a Redis reply; check the address and the TLS setting")

// longest bounds lengths, so that sums of them stay numbers.
const longest = 1 << 40

// next looks at what follows what it has seen. It returns how much of b belongs to the
// reply, and whether that is its end.
func (f *framer) next(b []byte) (n int, ended bool, err error) {
	f.values = cmp.Or(f.values, 1)
	for n < len(b) {
		if f.skip > 0 {
			part := min(f.skip, int64(len(b)-n))
			f.skip, n = f.skip-part, n+int(part)
			if f.skip == 0 {
				f.values--
			}
		} else if err := f.byte(b[n]); err != nil {
			return n, false, err
		} else {
			n++
		}
		if f.values == 0 {
			f.nested = false
			return n, true, nil
		}
	}
	return n, false, nil
}

// byte takes one byte of a line.
func (f *framer) byte(c byte) error {
	switch {
	case f.kind == 0 && strings.IndexByte("+-:$*_#,(!=%~>|", c) < 0:
		return errNonsense
	case f.kind == 0:
		f.kind, f.number, f.minus = c, 0, false
	case c == '\n':
		f.line()
	case c == '-':
		f.minus = true
	case '0' <= c && c <= '9' && f.number < longest:
		f.number = f.number*10 + int64(c-'0')
	}
	return nil
}

// line takes the end of a line.
func (f *framer) line() {
	kind, n := f.kind, f.number
	if kind == '>' && f.nested {
		// Before 6.2.7, Redis writes a client's own invalidation inside the reply to EXEC or MGET,
		// and does not count it as an element: https://github.com/redis/redis/issues/8935
		f.values++
	}
	f.kind, f.nested = 0, true
	if f.minus { // of -1 there is nothing more
		n = 0
	}
	switch kind {
	case '$', '=', '!':
		if !f.minus {
			f.skip = n + 2
			return
		}
	case '*', '~', '>':
		f.values += n
	case '%':
		f.values += 2 * n
	case '|': // attributes, and then the value that they are of
		f.values += 2*n + 1
	}
	f.values--
}
