package lua

import "bytes"

// Lua 5.1 patterns (reference manual, section 5.4.1). Matching backtracks and can
// take exponential time, so it counts against the script's steps. gopher-lua's
// matcher cannot be interrupted, which is why it is not used.

const (
	maxCaptures     = 32 // as in Lua
	maxPatternDepth = 200
	matchWorkAStep  = 4 // bytes examined

	noMatch = -1

	// Values of submatch.end that are not offsets.
	openCapture     = -1
	positionCapture = -2
)

type submatch struct{ start, end int }

// matcher matches one pattern against one subject. After an error nothing matches.
type matcher struct {
	attempt
	subject, pattern []byte
	anchored         bool
	start, end       int // of the last match
	captures         []submatch
	depth, work      int
}

// cString cuts b at its first NUL byte, where Lua 5.1's C code stops reading.
func cString(b []byte) []byte {
	b, _, _ = bytes.Cut(b, []byte{0})
	return b
}

// search finds the first match that starts at or after an offset.
func (x *matcher) search(from int) bool {
	for x.start = from; x.start <= len(x.subject) && x.spend(1); x.start++ {
		x.captures = x.captures[:0]
		if x.end = x.match(x.start, x.pattern); x.end != noMatch {
			return x.err == nil
		}
		if x.anchored {
			break
		}
	}
	return false
}

// next is where to search after a match; an empty match must not repeat.
func (x *matcher) next() int { return max(x.end, x.start+1) }

// spend counts work and reports whether matching may continue.
func (x *matcher) spend(work int) bool {
	if x.work += work; x.work >= matchWorkAStep && x.err == nil {
		x.err = x.m.Step(x.work / matchWorkAStep)
		x.work %= matchWorkAStep
	}
	return x.err == nil
}

func (x *matcher) fail(message string) int {
	x.throwf("%s", message)
	return noMatch
}

// match returns where a match of p that starts at an offset ends.
func (x *matcher) match(at int, p []byte) int {
	if x.depth++; x.depth > maxPatternDepth && x.err == nil {
		x.err = x.m.exceed("uses a pattern with more than %d repetitions and captures", maxPatternDepth)
	}
	for at != noMatch && len(p) > 0 && x.spend(1) {
		at, p = x.item(at, p)
	}
	if x.depth--; x.err != nil {
		return noMatch
	}
	return at
}

// item matches the first item of p. One that may backtrack matches the rest too.
func (x *matcher) item(at int, p []byte) (end int, rest []byte) {
	escaped := p[0] == '%' && len(p) > 1
	switch {
	case bytes.HasPrefix(p, []byte("()")):
		return x.open(submatch{at, positionCapture}, p[2:]), nil
	case p[0] == '(':
		return x.open(submatch{at, openCapture}, p[1:]), nil
	case p[0] == ')':
		return x.close(at, p[1:]), nil
	case string(p) == "$" && at == len(x.subject):
		return at, nil
	case string(p) == "$":
		return noMatch, nil
	case escaped && p[1] == 'b':
		return x.balanced(at, p[2:])
	case escaped && p[1] == 'f':
		return x.frontier(at, p[2:])
	case escaped && isDecimal(p[1]):
		return x.backReference(at, int(p[1])-'1'), p[2:]
	}
	return x.repetition(at, p)
}

// repetition matches a character class and its optional quantifier.
func (x *matcher) repetition(at int, p []byte) (end int, rest []byte) {
	class, rest := x.cutClass(p)
	if len(rest) > 0 {
		switch rest[0] {
		case '?':
			return x.longest(at, class, 0, 1, rest[1:]), nil
		case '*':
			return x.longest(at, class, 0, len(x.subject), rest[1:]), nil
		case '+':
			return x.longest(at, class, 1, len(x.subject), rest[1:]), nil
		case '-':
			return x.shortest(at, class, rest[1:]), nil
		}
	}
	if x.accepts(class, at) {
		return at + 1, rest
	}
	return noMatch, nil
}

func (x *matcher) accepts(class []byte, at int) bool {
	return x.spend(len(class)) && at < len(x.subject) && inClass(class, x.subject[at])
}

func (x *matcher) longest(at int, class []byte, least, most int, rest []byte) int {
	n := 0
	for n < most && x.accepts(class, at+n) {
		n++
	}
	for ; n >= least && x.err == nil; n-- {
		if end := x.match(at+n, rest); end != noMatch {
			return end
		}
	}
	return noMatch
}

func (x *matcher) shortest(at int, class, rest []byte) int {
	for ; ; at++ {
		if end := x.match(at, rest); end != noMatch || !x.accepts(class, at) {
			return end
		}
	}
}

func (x *matcher) open(c submatch, rest []byte) int {
	n := len(x.captures)
	if n == maxCaptures {
		return x.fail("too many captures")
	}
	x.captures = append(x.captures, c)
	end := x.match(c.start, rest)
	if end == noMatch {
		x.captures = x.captures[:n]
	}
	return end
}

func (x *matcher) close(at int, rest []byte) int {
	for i := len(x.captures) - 1; i >= 0; i-- {
		if x.captures[i].end != openCapture {
			continue
		}
		x.captures[i].end = at
		end := x.match(at, rest)
		if end == noMatch {
			x.captures[i].end = openCapture
		}
		return end
	}
	return x.fail("invalid pattern capture")
}

// balanced is %bxy; p begins at x.
func (x *matcher) balanced(at int, p []byte) (end int, rest []byte) {
	if len(p) < 2 {
		return x.fail("unbalanced pattern"), nil
	}
	if !bytes.HasPrefix(x.subject[at:], p[:1]) {
		return noMatch, nil
	}
	for i, depth := at+1, 1; i < len(x.subject) && x.spend(1); i++ {
		switch x.subject[i] {
		case p[1]:
			if depth--; depth == 0 {
				return i + 1, p[2:]
			}
		case p[0]:
			depth++
		}
	}
	return noMatch, nil
}

// frontier is %f[set]; p begins at the set. Beyond its ends the subject reads as NUL.
func (x *matcher) frontier(at int, p []byte) (end int, rest []byte) {
	if len(p) == 0 || p[0] != '[' {
		return x.fail("missing '[' after '%f' in pattern"), nil
	}
	var before, after byte
	if at > 0 {
		before = x.subject[at-1]
	}
	if at < len(x.subject) {
		after = x.subject[at]
	}
	if set, rest := x.cutClass(p); x.err == nil && !inClass(set, before) && inClass(set, after) {
		return at, rest
	}
	return noMatch, nil
}

func (x *matcher) backReference(at, i int) int {
	if i < 0 || i >= len(x.captures) || x.captures[i].end == openCapture {
		return x.fail("invalid capture index")
	}
	c := x.captures[i]
	if c.end != positionCapture && x.spend(c.end-c.start) && bytes.HasPrefix(x.subject[at:], x.subject[c.start:c.end]) {
		return at + c.end - c.start
	}
	return noMatch
}

// whole is the text of the last match.
func (x *matcher) whole() []byte { return x.subject[x.start:x.end:x.end] }

// value is capture i of the last match. Without captures, the first is the whole match.
func (x *matcher) value(i int) Value {
	switch {
	case i == 0 && len(x.captures) == 0:
		return Str(x.whole())
	case i >= len(x.captures):
		x.fail("invalid capture index")
	case x.captures[i].end == openCapture:
		x.fail("unfinished capture")
	case x.captures[i].end == positionCapture:
		return Num(float64(x.captures[i].start + 1))
	default:
		c := x.captures[i]
		return Str(x.subject[c.start:c.end:c.end])
	}
	return Value{}
}

func (x *matcher) appendValues(dst []Value) []Value {
	for i := range max(len(x.captures), 1) {
		dst = append(dst, x.value(i))
	}
	return dst
}
