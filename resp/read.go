package resp

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/tidwall/redcon"
)

// sharedBytes is how much of a batch shares one allocation. A command that is kept for long
// keeps no more of its neighbours alive.
const sharedBytes = 1 << 10

// errParser says that redcon's parser saw other commands than the guard.
var errParser = errors.New("internal error: request validator and parser disagree; please report this bug")

// ReadCommands waits for commands and returns those that came at once, like
// ReadCommands of a redcon.Reader on the guard, but holds no memory while it
// waits. The commands belong to the caller. For errors see [Guard.Read].
func (g *Guard) ReadCommands() ([]redcon.Command, error) {
	if err := g.await(); err != nil {
		return nil, err
	}
	return g.parse()
}

// parse returns the commands of the batch. It is a function of its own so that
// who waits has no more on its stack than it needs.
func (g *Guard) parse() ([]redcon.Command, error) {
	cmds, rest := make([]redcon.Command, 0, g.count), g.batch
	for len(rest) > 0 {
		var size int
		if cmds, size = appendCommands(cmds, rest, cap(g.unread.data)); size == 0 {
			return nil, errParser
		}
		rest = rest[size:]
	}
	g.shrink()
	if g.consume(len(g.batch)); len(cmds) != g.count {
		return nil, errParser
	}
	return cmds, nil
}

// appendCommands appends the first command of a batch, and those that fit into sharedBytes with it.
// It returns their size, or 0 if the first is invalid. buffer is the capacity of the batch's buffer.
func appendCommands(cmds []redcon.Command, batch []byte, buffer int) (_ []redcon.Command, size int) {
	var room [48][]byte
	var ends [16]struct{ bytes, args int }
	found, n := room[:0], 0
	if digits := bytes.IndexByte(batch, '\r') - 1; digits > 3 { // growing would allocate five times as much
		count, _ := strconv.Atoi(string(batch[1 : 1+digits]))
		found = make([][]byte, 0, count)
	}
	for ; n < len(ends) && size < len(batch); n++ {
		whole, args, _, rest, _ := redcon.ReadNextCommand(batch[size:], found[len(found):])
		if !whole || n > 0 && len(batch)-len(rest) > sharedBytes {
			break
		}
		if size = len(batch) - len(rest); n > 0 {
			args = append(found, args...)
		}
		found = args
		ends[n].bytes, ends[n].args = size, len(found)
	}
	raw, args := batch[:size], make([][]byte, len(found))
	if !fillsBuffer(size, buffer) {
		raw = bytes.Clone(raw)
	}
	for i, arg := range found {
		from := cap(batch) - cap(arg)
		args[i] = raw[from : from+len(arg) : from+len(arg)]
	}
	var from struct{ bytes, args int }
	for _, to := range ends[:n] {
		cmds = append(cmds, redcon.Command{Raw: raw[from.bytes:to.bytes:to.bytes], Args: args[from.args:to.args:to.args]})
		from = to
	}
	return cmds, size
}

// Fold returns name in lower case in buf, or nothing if it does not fit.
func Fold(buf, name []byte) []byte {
	if len(name) > len(buf) {
		return nil
	}
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		buf[i] = c
	}
	return buf[:len(name)]
}
