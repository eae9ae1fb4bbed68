package lua

// cutClass splits p after its first character class: a byte, ".", "%x" or "[set]".
func (x *matcher) cutClass(p []byte) (class, rest []byte) {
	n := 1
	switch p[0] {
	case '%':
		if n = 2; len(p) < n {
			x.fail("malformed pattern (ends with '%')")
		}
	case '[':
		if n = setLength(p); len(p) < n {
			x.spend(n)
			x.fail("malformed pattern (missing ']')")
		}
	}
	if !x.spend(n) {
		return nil, nil
	}
	return p[:n], p[n:]
}

// setLength is the length of the set that p begins with, or more than len(p) if
// it is not closed. Its first member may be "]".
func setLength(p []byte) int {
	first := 1
	if len(p) > 1 && p[1] == '^' {
		first++
	}
	i := first
	for ; i < len(p) && (p[i] != ']' || i == first); i++ {
		if p[i] == '%' {
			i++
		}
	}
	return i + 1
}

func inClass(class []byte, c byte) bool {
	switch {
	case class[0] == '%':
		return inEscape(class[1], c)
	case class[0] == '[' && class[1] == '^':
		return !inSet(class[2:], c)
	case class[0] == '[':
		return inSet(class[1:], c)
	}
	return class[0] == '.' || class[0] == c
}

// inSet takes the members of a set with its closing bracket.
func inSet(set []byte, c byte) (found bool) {
	for len(set) > 1 && !found {
		switch {
		case set[0] == '%':
			found, set = inEscape(set[1], c), set[2:]
		case len(set) > 3 && set[1] == '-':
			found, set = set[0] <= c && c <= set[2], set[3:]
		default:
			found, set = set[0] == c, set[1:]
		}
	}
	return found
}

// namedSets are the classes %a to %z in the C locale, as inSet takes them.
var namedSets = [256][]byte{
	'a': []byte("A-Za-z]"),
	'c': []byte("\x00-\x1f\x7f]"),
	'd': []byte("0-9]"),
	'l': []byte("a-z]"),
	'p': []byte("!-/:-@[-`{-~]"),
	's': []byte("\t-\r ]"),
	'u': []byte("A-Z]"),
	'w': []byte("0-9A-Za-z]"),
	'x': []byte("0-9A-Fa-f]"),
	'z': []byte("\x00]"),
}

// inEscape is %x. An upper-case class is the complement.
func inEscape(name, c byte) bool {
	const lowerCase = 0x20
	if set := namedSets[name|lowerCase]; set != nil {
		return inSet(set, c) == (name >= 'a')
	}
	return name == c
}

func isDecimal(c byte) bool { return '0' <= c && c <= '9' }
