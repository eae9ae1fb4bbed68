package lockuse

import (
	"strconv"
	"strings"
)

// entry is one line of MONITOR:
//
//	+1700000000.000001 [0 127.0.0.1:50000] "SET" "key" "value"
type entry struct {
	db     int
	client string // "lua" inside a script
	args   [][]byte
}

// parseEntry decodes a line. Redis quotes arguments with a subset of Go's escapes.
func parseEntry(line string) (e entry, ok bool) {
	_, line, _ = strings.Cut(line, " [")
	source, line, found := strings.Cut(line, `] "`)
	db, client, _ := strings.Cut(source, " ")
	n, err := strconv.Atoi(db)
	if !found || err != nil {
		return e, false
	}
	e.db, e.client = n, strings.Clone(client) // it is kept longer than the line
	for line = `"` + line; strings.HasPrefix(line, `"`); {
		quoted, err := strconv.QuotedPrefix(line)
		if err != nil {
			return e, false
		}
		arg, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
		e.args, line = append(e.args, []byte(arg)), strings.TrimPrefix(line[len(quoted):], " ")
	}
	return e, true
}
