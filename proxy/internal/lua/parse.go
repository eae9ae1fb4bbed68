package lua

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/yuin/gopher-lua/parse"

	"redlock-proxy/internal/fault"
)

// MaxScript is the longest text that is parsed, in bytes. The parser has no bounds of its
// own; with this one its worst input costs some tens of milliseconds.
const MaxScript = 64 << 10

// Compile makes a function of a text, whose names are its own, KEYS, ARGV
// and globals. An error is a [*SyntaxError], or says why a text that is Lua cannot be
// run here, completing "this script …".
func Compile(text []byte, globals *Table) (*Func, error) {
	if len(text) > MaxScript {
		return nil, fault.New(fault.Limit, fmt.Sprintf("is longer than %d KiB", MaxScript>>10))
	}
	chunk, err := parse.Parse(bytes.NewReader(text), "user_script")
	if err != nil {
		return nil, syntaxErrorOf(err, text)
	}
	c := &compiler{compilation: &compilation{globals: globals}, proto: &proto{vararg: true, line: 1}}
	c.proto.body = c.block(chunk)
	if c.err != nil {
		return nil, c.err
	}
	c.proto.nodes = c.nodes
	return &Func{proto: c.proto}, nil
}

// Size estimates the bytes that a result of [Compile] occupies, without the text of its strings.
func (f *Func) Size() int {
	const perNode = 112
	return perNode * f.proto.nodes
}

// syntaxErrorOf translates an error of the parser, as far as it says what Lua
// would say.
func syntaxErrorOf(err error, text []byte) *SyntaxError {
	e, ok := err.(*parse.Error)
	if !ok {
		return &SyntaxError{1, "unexpected symbol"}
	}
	line, near := e.Pos.Line, e.Token
	if line == parse.EOF {
		line, near = 1+bytes.Count(text, []byte{'\n'}), "<eof>"
	}
	message := "unexpected symbol"
	if rest, ok := strings.CutPrefix(e.Message, "unterminated"); ok {
		message = "unfinished" + rest
		if line == e.Pos.Line {
			line-- // the parser has read the line break
		}
	}
	const longest = 80 // as in Lua
	if len(near) > longest {
		near = near[:longest] + "..."
	}
	return &SyntaxError{line, fmt.Sprintf("%s near '%s'", message, near)}
}
