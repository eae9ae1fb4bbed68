package keyspace

import (
	"strconv"
	"strings"

	"redlock-proxy/internal/glob"
	"redlock-proxy/resp"
)

// maxMatchWork bounds the pattern's length times that of all names, which is
// what matching costs at worst.
const maxMatchWork = 16 << 20

// scanMembers is HSCAN, SSCAN and ZSCAN key cursor [MATCH pattern] [COUNT count],
// and NOVALUES for HSCAN. As Redis does for small collections, it returns
// everything in one reply, whatever the cursor and the count are.
func scanMembers(of kind) func(*Keys, [][]byte) Reply {
	scan := on(of, scanReply(nil), func(_ *Keys, e *entry, args [][]byte) Reply {
		o := scanOptions{pattern: "*"}
		if errText := o.parse(args[3:], of); errText != "" {
			return fault(errText)
		}
		return o.scan(e)
	})
	return func(k *Keys, args [][]byte) Reply {
		if _, err := strconv.ParseUint(string(args[2]), 10, 64); err != nil {
			return fault("ERR invalid cursor")
		}
		return scan(k, args)
	}
}

type scanOptions struct {
	pattern  string
	noValues bool
}

func (o *scanOptions) parse(options [][]byte, of kind) (errText string) {
	for len(options) > 0 {
		switch name := strings.ToLower(string(options[0])); {
		case name == "novalues" && of == kindHash:
			o.noValues, options = true, options[1:]
		case name == "match" && len(options) > 1:
			o.pattern, options = string(options[1]), options[2:]
		case name == "count" && len(options) > 1:
			if n, ok := ParseInt(options[1]); !ok {
				return NotInteger
			} else if n < 1 {
				return SyntaxError
			}
			options = options[2:]
		default:
			return SyntaxError
		}
	}
	return ""
}

func (o *scanOptions) scan(e *entry) Reply {
	var items [][]byte
	var work int64
	for _, m := range e.members.list {
		if work += int64(len(o.pattern)) * int64(len(m.name)); work > maxMatchWork {
			return overLimit("ERR redlock-proxy: the MATCH pattern is too long for a key of this size; its length times that of all names must not exceed 16 MiB")
		}
		switch {
		case o.pattern != "*" && !glob.Match(o.pattern, m.name):
		case e.kind == kindSet || o.noValues:
			items = append(items, m.name)
		case e.kind == kindHash:
			items = append(items, m.name, m.value)
		default:
			items = append(items, m.name, resp.AppendFloat(nil, m.score))
		}
	}
	return scanReply(items)
}

func scanReply(items [][]byte) Reply {
	return Reply{Kind: Array, Items: []Reply{bulk([]byte("0")), list(Array, items)}}
}
