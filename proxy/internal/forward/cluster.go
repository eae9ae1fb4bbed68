package forward

import (
	"bytes"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/cluster"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/resp"
)

// maxFiltered bounds the keys of one listing on the Cluster port. They are buffered, because
// their number precedes them.
const maxFiltered = 16 << 20

const errListingTooLarge = "ERR redlock-proxy: the reply exceeds 16 MiB of keys, the limit on the Cluster port and during a migration; use SCAN with a small COUNT"

// sendListing forwards KEYS, SCAN or DBSIZE. On the Cluster port, it limits the reply to
// this proxy's slots.
func (c *Conn) sendListing(slot *pipeline.Slot, command []byte, args [][]byte, to data.Receiver) {
	if c.client.Cluster != nil {
		switch own := c.client.Cluster.Map().Own(); {
		case own.Whole():
		case is(args, "dbsize"):
			to = &merger{Receiver: to, merge: func(reply []byte) []byte { return shareOf(reply, own) }}
		case is(args, "scan"):
			to = &keyFilter{Receiver: to, cause: &slot.Cause, keep: own.Has, preamble: 3}
		default:
			to = &keyFilter{Receiver: to, cause: &slot.Cause, keep: own.Has}
		}
	}
	c.send(slot, command, c.hideReceipts(slot, args, to))
}

func isListing(args [][]byte) bool { return is(args, "keys") || is(args, "scan") || is(args, "dbsize") }

func shareOf(reply []byte, own cluster.Range) []byte {
	if reply[0] != ':' {
		return reply
	}
	return resp.AppendInt(nil, own.Share(int64(numberIn(reply))))
}

// keyFilter removes elements from an array of strings. An error reply passes unchanged.
type keyFilter struct {
	data.Receiver
	cause    *fault.Cause // of the slot
	keep     func(key []byte) bool
	preamble int // lines before the array's header

	head    []byte // those lines, or the error
	pending []byte // an incomplete line or element
	inArray bool
	kept    []byte // the encoded elements
	count   int
}

func (f *keyFilter) Receive(fragment []byte, last, others bool) {
	rest := append(f.pending, fragment...)
	for n := f.consume(rest); n > 0; n = f.consume(rest) {
		rest = rest[n:]
	}
	if f.pending = rest; last {
		f.Receiver.Receive(f.reply(), true, others)
	}
}

// consume takes one line or element and returns its length, or 0 if it is incomplete.
func (f *keyFilter) consume(b []byte) int {
	n := bytes.IndexByte(b, '\n') + 1
	switch {
	case n == 0:
	case f.inArray:
		end := n + payloadAfter(b[:n])
		if end > len(b) {
			return 0
		}
		if len(f.kept) <= maxFiltered && f.keep(b[n:max(n, end-2)]) {
			f.kept, f.count = append(f.kept, b[:end]...), f.count+1
		}
		return end
	case f.preamble == 0 && b[0] == '*':
		f.inArray = true
	default:
		f.head, f.preamble = append(f.head, b[:n]...), f.preamble-1
	}
	return n
}

func (f *keyFilter) reply() []byte {
	switch {
	case !f.inArray:
		return f.head
	case len(f.kept) > maxFiltered:
		*f.cause = fault.Limit
		return resp.AppendError(nil, errListingTooLarge)
	}
	return append(resp.AppendArray(f.head, f.count), f.kept...)
}
