package forward

import (
	"bytes"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/resp"
)

// splicer inserts elements into an array of strings while it streams to the client. An error
// reply passes unchanged.
type splicer struct {
	data.Receiver
	extra     []byte // the encoded elements
	positions []int  // their ascending indexes in the result
	preamble  int    // lines before the array's header

	line    []byte // an incomplete line
	payload int    // bytes left of the current string
	inArray bool
	next    int // index of the next element
	pushed  int // values left of an invalidation, which Redis before 6.2.7 puts between the elements
	out     []byte
}

func (s *splicer) Receive(fragment []byte, last, others bool) {
	s.out = s.out[:0]
	for len(fragment) > 0 && len(s.positions) > 0 {
		fragment = fragment[s.consume(fragment):]
		for s.betweenElements() && len(s.positions) > 0 && s.positions[0] == s.next {
			s.insert()
		}
	}
	if s.out = append(s.out, fragment...); len(s.out) > 0 || last {
		s.Receiver.Receive(s.out, last, others)
	}
}

// betweenElements reports whether the output has passed the array's header, and does not end inside a string.
func (s *splicer) betweenElements() bool { return s.inArray && s.payload == 0 }

// consume takes up to one line or payload, and returns its length.
func (s *splicer) consume(b []byte) int {
	if n := min(s.payload, len(b)); n > 0 {
		s.out, s.payload = append(s.out, b[:n]...), s.payload-n
		return n
	}
	n := bytes.IndexByte(b, '\n') + 1
	if n == 0 {
		s.line = append(s.line, b...)
		return len(b)
	}
	line := append(s.line, b[:n]...)
	switch {
	case s.preamble > 0:
		s.preamble--
	case line[0] == '>':
		s.pushed = numberIn(line)
	case s.pushed > 0 && line[0] == '*':
		s.pushed += numberIn(line) - 1
	case s.pushed > 0:
		s.payload, s.pushed = payloadAfter(line), s.pushed-1
	case s.inArray:
		s.payload, s.next = payloadAfter(line), s.next+1
	case line[0] == '*':
		s.inArray, line = true, resp.AppendArray(nil, numberIn(line)+len(s.positions))
	}
	s.out, s.line = append(s.out, line...), line[:0]
	return n
}

func (s *splicer) insert() {
	n := bytes.IndexByte(s.extra, '\n') + 1
	n += payloadAfter(s.extra[:n])
	s.out, s.extra = append(s.out, s.extra[:n]...), s.extra[n:]
	s.positions, s.next = s.positions[1:], s.next+1
}

// payloadAfter returns how many bytes of an element follow its first line.
func payloadAfter(line []byte) int {
	if n := numberIn(line); line[0] == '$' && n >= 0 {
		return n + 2
	}
	return 0
}
