package lockuse

import (
	"bytes"
	"strconv"
)

// entry is one line of MONITOR:
//
//	+1700000000.000001 [0 127.0.0.1:50000] "SET" "key" "value"
type entry struct {
	db     int
	client string // "lua" inside a script
	args   [][]byte
}

func parseEntry(line []byte) (e entry, ok bool) {
	_, line, _ = bytes.Cut(line, []byte(" ["))
	source, line, found := bytes.Cut(line, []byte(`] "`))
	db, client, _ := bytes.Cut(source, []byte(" "))
	n, err := strconv.Atoi(string(db))
	if !found || err != nil {
		return e, false
	}
	e.db, e.client = n, string(client)
	for more := true; more; line, more = bytes.CutPrefix(line, []byte(` "`)) {
		var arg []byte
		if arg, line, ok = unquote(line); !ok {
			return e, false
		}
		e.args = append(e.args, arg)
	}
	return e, true
}

// unquote decodes an argument up to its closing quote.
func unquote(s []byte) (arg, rest []byte, ok bool) {
	for {
		i := bytes.IndexAny(s, `"\`)
		if i < 0 {
			return nil, nil, false
		}
		if arg = append(arg, s[:i]...); s[i] == '"' {
			return arg, s[i+1:], true
		}
		escape := string(s[i:min(i+len(`\xff`), len(s))])
		c, _, tail, err := strconv.UnquoteChar(escape, '"')
		if err != nil {
			return nil, nil, false
		}
		arg, s = append(arg, byte(c&0xff)), s[i+len(escape)-len(tail):]
	}
}
