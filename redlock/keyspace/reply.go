package keyspace

import (
	cause "redlock-proxy/internal/fault"
	"redlock-proxy/resp"
)

// Reply is what a command answers.
type Reply struct {
	Kind  ReplyKind
	Cause cause.Cause // of an Error
	Int   int64
	Float float64
	Text  []byte  // of a Bulk, a Status or an Error
	Items []Reply // of an Array, Set, Map or Pairs
}

// ReplyKind is the type of a [Reply].
type ReplyKind byte

// The types of replies.
const (
	Null      ReplyKind = iota // a missing string
	NullArray                  // a missing array
	Int
	Double
	Bulk
	Status
	Error // Text begins with its code, such as "ERR"
	Array
	Set
	Map   // of each two items the first is a key
	Pairs // each two items belong together: an array of arrays in RESP3
)

// Append writes the reply in RESP2 or RESP3: proto is 2 or 3.
func (r *Reply) Append(dst []byte, proto int) []byte {
	switch r.Kind {
	case Null:
		return resp.AppendNull(dst, proto)
	case NullArray:
		return resp.AppendNullArray(dst, proto)
	case Int:
		return resp.AppendInt(dst, r.Int)
	case Double:
		return resp.AppendDouble(dst, proto, r.Float)
	case Bulk:
		return resp.AppendBulk(dst, r.Text)
	case Status:
		return resp.AppendStatus(dst, string(r.Text))
	case Error:
		return resp.AppendError(dst, string(r.Text))
	case Set:
		dst = resp.AppendSet(dst, proto, len(r.Items))
	case Map:
		dst = resp.AppendMap(dst, proto, len(r.Items)/2)
	case Pairs:
		return r.appendPairs(dst, proto)
	default:
		dst = resp.AppendArray(dst, len(r.Items))
	}
	for i := range r.Items {
		dst = r.Items[i].Append(dst, proto)
	}
	return dst
}

// Size is an upper bound of the bytes that Append writes, apart from the digits of a Double.
func (r *Reply) Size() int {
	size := len(r.Text) + len("$1234567890\r\n\r\n")
	if r.Kind == Int || r.Kind == Double {
		size += len("-1234567890")
	}
	for i := range r.Items {
		size += r.Items[i].Size()
	}
	return size
}

func (r *Reply) appendPairs(dst []byte, proto int) []byte {
	n := len(r.Items)
	if proto == 3 {
		n /= 2
	}
	dst = resp.AppendArray(dst, n)
	for i := range r.Items {
		if proto == 3 && i%2 == 0 {
			dst = resp.AppendArray(dst, 2)
		}
		dst = r.Items[i].Append(dst, proto)
	}
	return dst
}

// Texts of errors.
const (
	WrongType   = "WRONGTYPE Operation against a key holding the wrong kind of value"
	SyntaxError = "ERR syntax error"
	NotInteger  = "ERR value is not an integer or out of range"
	notFloat    = "ERR value is not a valid float"
	notPositive = "ERR value is out of range, must be positive"
	overflow    = "ERR increment or decrement would overflow"
	noSuchKey   = "ERR no such key"
)

func fault(text string) Reply            { return Reply{Kind: Error, Text: []byte(text)} }
func status(text string) Reply           { return Reply{Kind: Status, Text: []byte(text)} }
func bulk(b []byte) Reply                { return Reply{Kind: Bulk, Text: b} }
func integer[N ~int | ~int64](n N) Reply { return Reply{Kind: Int, Int: int64(n)} }
func double(f float64) Reply             { return Reply{Kind: Double, Float: f} }

func overLimit(text string) Reply {
	return Reply{Kind: Error, Cause: cause.Limit, Text: []byte(text)}
}

func unsupported(text string) Reply {
	return Reply{Kind: Error, Cause: cause.Unsupported, Text: []byte(text)}
}

// flag is 1 or 0.
func flag(b bool) Reply {
	if b {
		return integer(1)
	}
	return integer(0)
}

// list is a reply of strings.
func list(as ReplyKind, all [][]byte) Reply {
	items := make([]Reply, len(all))
	for i, b := range all {
		items[i] = bulk(b)
	}
	return Reply{Kind: as, Items: items}
}
