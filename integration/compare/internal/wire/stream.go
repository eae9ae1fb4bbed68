package wire

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"
)

type segment struct {
	at        time.Time
	delivered bool
	sequence  uint32
	flags     byte
	data      []byte
}

// stream is one direction of a TCP connection.
type stream struct {
	first         uint32 // the sequence number of data[0]
	data          []byte
	sent, arrived progress
}

func (s *stream) add(seg segment) {
	if seg.flags&flagSYN != 0 {
		s.first = seg.sequence + 1
	}
	start := int(int32(seg.sequence - s.first))
	if start < 0 || len(seg.data) == 0 {
		return
	}
	end := start + len(seg.data)
	s.data = append(s.data, make([]byte, max(end-len(s.data), 0))...)
	copy(s.data[start:], seg.data)
	s.sent.add(seg.at, span{start, end})
	if seg.delivered {
		s.arrived.add(seg.at, span{start, end})
	}
}

type span struct{ start, end int }

// progress records when each prefix of a stream became complete.
type progress struct {
	length  int
	lengths []int
	times   []time.Time // by the index in lengths
	ahead   []span      // bytes that follow a missing segment
}

func (p *progress) add(at time.Time, s span) {
	p.ahead = append(p.ahead, s)
	slices.SortFunc(p.ahead, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	for ; len(p.ahead) > 0 && p.ahead[0].start <= p.length; p.ahead = p.ahead[1:] {
		p.length = max(p.length, p.ahead[0].end)
	}
	p.lengths, p.times = append(p.lengths, p.length), append(p.times, at)
}

// reached returns the zero time for a prefix that is incomplete.
func (p *progress) reached(length int) time.Time {
	if i, _ := slices.BinarySearch(p.lengths, length); i < len(p.times) {
		return p.times[i]
	}
	return time.Time{}
}

// frame is a RESP value.
type frame struct {
	header        string   // its first line
	bulks         []string // its bulk strings, at any depth
	sent, arrived time.Time
}

// frames returns the complete values, except for push messages.
func (s *stream) frames() (all []frame) {
	for data := s.data[:s.sent.length]; ; {
		var f frame
		rest, complete := f.parse(data)
		if !complete {
			return all
		}
		data = rest
		end := s.sent.length - len(rest)
		f.sent, f.arrived = s.sent.reached(end), s.arrived.reached(end)
		if f.header[0] != '>' {
			all = append(all, f)
		}
	}
}

func (f *frame) parse(data []byte) (rest []byte, complete bool) {
	const crlf = "\r\n"
	line, rest, complete := bytes.Cut(data, []byte(crlf))
	if !complete || len(line) == 0 {
		return nil, false
	}
	f.header = cmp.Or(f.header, string(line))
	size, err := strconv.Atoi(string(line[1:]))
	if err != nil || size < 0 {
		return rest, true
	}
	switch line[0] {
	case '$', '=', '!':
		if len(rest) < size+len(crlf) {
			return nil, false
		}
		f.bulks = append(f.bulks, string(rest[:size]))
		return rest[size+len(crlf):], true
	case '%':
		size *= 2
		fallthrough
	case '*', '~', '>':
		for ; size > 0 && complete; size-- {
			rest, complete = f.parse(rest)
		}
	}
	return rest, complete
}
