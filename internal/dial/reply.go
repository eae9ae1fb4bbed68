package dial

import (
	"bytes"
	"strconv"
	"strings"
)

// What a server may say at once. The longest value of a client has 16 MB: more
// than a few of them are not kept in memory, whatever a server announces.
const (
	longestReplies = 64 << 20  // bytes of all replies to what was sent together
	longestLine    = 64 << 10  // of an error, say
	mostElements   = 1 << 20   // of one reply
	deepestArray   = 8         // arrays in arrays: rueidis parses them by recursion
	KeptBuffer     = 256 << 10 // bytes that a connection keeps when it is not used
)

// breach is what a server said against the rules. It ends the connection.
type breach string

func (b breach) Error() string { return string(b) }

const (
	errTooLong   = breach("protocol error: replies exceed 64 MB")
	errTooMany   = breach("protocol error: unexpected array")
	errLength    = breach("protocol error: bulk string exceeds its declared length")
	ErrOutOfStep = breach("protocol error: unexpected reply")
)

// Framer finds where a reply ends, before anybody parses it. Of one that is not all
// there it remembers how far it looked. Commands are framed like replies.
type Framer struct {
	size     int               // of what it has looked at
	elements int               // of all arrays
	open     [deepestArray]int // elements that the arrays it is in still lack
	depth    int
	missing  int // bytes of the string that it is in
}

// Next returns how many bytes the first reply in b takes. If it is not all there
// that is 0, and next has to be called with the same bytes and more.
func (f *Framer) Next(b []byte) (int, error) {
	for {
		size, elements, err := measure(b[f.size:])
		if f.missing = max(-size, 0); size <= 0 || err != nil {
			return 0, err
		}
		f.size += size
		f.elements += elements
		switch {
		case f.elements > mostElements || elements > 0 && f.depth == deepestArray:
			return 0, errTooMany
		case elements > 0:
			f.open[f.depth] = elements
			f.depth++
			continue
		}
		for f.depth > 0 {
			if f.open[f.depth-1]--; f.open[f.depth-1] > 0 {
				break
			}
			f.depth--
		}
		if f.depth == 0 {
			size = f.size
			*f = Framer{}
			return size, nil
		}
	}
}

// measure returns how many bytes a string, a number or the head of an array takes,
// and how many elements follow it. If they are not all there, size is 0 or minus the bytes missing.
func measure(b []byte) (size, elements int, err error) {
	if len(b) == 0 {
		return 0, 0, nil
	}
	eol := bytes.IndexByte(b[:min(len(b), longestLine)], '\n')
	switch kind := b[0]; {
	case strings.IndexByte("+-:$*", kind) < 0:
		return 0, 0, malformed(b) + ": check that this is a Redis server and that the TLS settings match"
	case eol < 0 && len(b) < longestLine:
		return 0, 0, nil
	case eol < 2 || b[eol-1] != '\r':
		return 0, 0, malformed(b)
	case kind == '+' || kind == '-':
		return eol + 1, 0, nil
	}
	n, err := parseInt(b[1 : eol-1])
	switch {
	case err != nil || n < -1 && b[0] != ':':
		return 0, 0, malformed(b)
	case b[0] == ':' || n == -1:
		return eol + 1, 0, nil
	case b[0] == '*' && n > mostElements:
		return 0, 0, errTooMany
	case b[0] == '*':
		return eol + 1, int(n), nil
	case n > longestReplies:
		return 0, 0, errTooLong
	}
	size = eol + 1 + int(n) + 2
	if len(b) < size {
		return len(b) - size, 0, nil
	}
	if b[size-2] != '\r' || b[size-1] != '\n' {
		return 0, 0, errLength
	}
	return size, 0, nil
}

func malformed(b []byte) breach { return quote(b) + " instead of a reply" }

// quote is the beginning of what was said, without values of locks.
func quote(b []byte) breach {
	line, _, _ := bytes.Cut(b[:min(len(b), 40)], []byte("\r\n"))
	return breach(strconv.Quote(string(line)))
}

// Reply is one reply, or an element of one.
type Reply struct {
	Kind byte   // the type byte of RESP, 0 for nil and for what is not there
	Text string // what it says; of an array its elements, as they came
	N    int    // how many they are
}

// Cut takes the first reply off some that were measured.
func Cut(replies string) (r Reply, rest string) {
	eol := strings.IndexByte(replies, '\n')
	if eol < 0 {
		return Reply{}, ""
	}
	r, rest = Reply{Kind: replies[0], Text: replies[1 : eol-1]}, replies[eol+1:]
	if r.Kind != '$' && r.Kind != '*' {
		return r, rest
	}
	n := int(r.Int())
	switch {
	case n < 0:
		return Reply{}, rest
	case r.Kind == '$':
		return Reply{Kind: '$', Text: rest[:n]}, rest[n+2:]
	}
	behind := Skip(rest, n)
	return Reply{Kind: '*', Text: rest[:len(rest)-len(behind)], N: n}, behind
}

// Skip returns what is behind the first n of some replies.
func Skip(replies string, n int) string {
	for range n {
		_, replies = Cut(replies)
	}
	return replies
}

// Elements are those of an array, or nothing.
func (r Reply) Elements() []Reply {
	all, rest := make([]Reply, r.N), r.Text
	for i := range all {
		all[i], rest = Cut(rest)
	}
	return all
}

// String is what a reply says, for people; that of an array has spaces between its
// Elements.
func (r Reply) String() string {
	if r.Kind != '*' {
		return r.Text
	}
	words := make([]string, r.N)
	for i, e := range r.Elements() {
		words[i] = e.String()
	}
	return strings.Join(words, " ")
}

// Int is the number that a reply is, or spells; 0 if it is none.
func (r Reply) Int() int64 {
	n, _ := parseInt(r.Text)
	return n
}

// parseInt is strconv.ParseInt in base 10, but faster for unsigned numbers that cannot overflow,
// and for -1, the length of a nil reply.
func parseInt[T string | []byte](text T) (n int64, err error) {
	if string(text) == "-1" {
		return -1, nil
	}
	i := 0
	for ; i < min(len(text), 18) && text[i]-'0' <= 9; i++ {
		n = 10*n + int64(text[i]-'0')
	}
	if i == 0 || i < len(text) {
		return strconv.ParseInt(string(text), 10, 64)
	}
	return n, nil
}

func (r Reply) IsError() bool { return r.Kind == '-' }

// IsText reports whether it is what a command answers that reads a string.
func (r Reply) IsText() bool { return r.Kind == '$' || r.IsError() }

// IsWrongType reports whether it is the error for a key that holds no string.
func (r Reply) IsWrongType() bool { return r.IsError() && strings.HasPrefix(r.Text, "WRONGTYPE") }

// Sentence is what a server said, without "ERR " and what it adds if a command inside a
// script said it: " script: 6147…, on @user_script:1." at the end, and before
// Redis 7.0 "ERR Error running script (…): @user_script: 32: -" ahead of it.
func Sentence(text string) string {
	text, _, _ = strings.Cut(text, ", with args") // those of an unknown command include keys and tokens
	text = strings.TrimPrefix(text, "ERR ")
	text = strings.TrimPrefix(text, "ACL failure in script: ") // newer servers; "ACL" is not an error code
	if _, inner, wrapped := strings.Cut(text, ": -"); wrapped && isCode(firstWord(inner)) {
		text = inner
	}
	text, _, _ = strings.Cut(text, " script: ")
	return strings.TrimSuffix(text, ".")
}

// ErrorCode is the code of an error reply: READONLY, OOM, NOSCRIPT, …; ERR if
// it has none.
func ErrorCode(text string) string {
	if code := firstWord(Sentence(text)); isCode(code) {
		return code
	}
	return "ERR"
}

func firstWord(text string) string {
	word, _, _ := strings.Cut(text, " ")
	return word
}

func isCode(word string) bool {
	return word != "" && !strings.ContainsFunc(word, func(c rune) bool { return c < 'A' || c > 'Z' })
}

// Unasked is the error for what a server says without a question.
func Unasked(said []byte) error { return quote(said) + " without a request" }
