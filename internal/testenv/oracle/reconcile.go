package oracle

import (
	"regexp"
	"strconv"
	"strings"
)

// Reconcile returns the server's raw replies, theirs, with the proxy's element in place of each one
// that differs only in one of these ways. The result equals ours unless there is another difference.
//
//   - An error has the same code but another text, unless the server [Server.HasOurWording].
//   - A server before Redis 7.2 writes the same number in its own notation.
//   - A processor other than x86-64 converts a number that does not fit into an integer reply.
func (s Server) Reconcile(ours, theirs string) string {
	if ours == theirs {
		return theirs
	}
	var result strings.Builder
	for ours != "" && theirs != "" {
		our, their := firstElement(ours), firstElement(theirs)
		if s.equivalent(our, their) {
			result.WriteString(our.raw)
		} else {
			result.WriteString(their.raw)
		}
		ours, theirs = ours[len(our.raw):], theirs[len(their.raw):]
	}
	return result.String() + theirs
}

// ourNotation excludes texts such as "01" and "1.0", which the proxy never writes for a number.
var ourNotation = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d*[1-9])?(e[+-][1-9]\d*)?$`)

// SameText reports whether two strings are equal, or are one number as the proxy and a server
// before Redis 7.2 write it. Those servers use C's "%.17g".
func (s Server) SameText(ours, theirs string) bool {
	if ours == theirs || !s.Before(7, 2) {
		return ours == theirs
	}
	f, err := strconv.ParseFloat(ours, 64)
	return err == nil && ourNotation.MatchString(ours) && strconv.FormatFloat(f, 'g', 17, 64) == theirs
}

func (s Server) equivalent(ours, theirs element) bool {
	if ours.raw[0] != theirs.raw[0] {
		return false
	}
	switch ours.raw[0] {
	case '-':
		return s.reworded(ours.text, theirs.text)
	case '$':
		caughtByScript := strings.HasPrefix(ours.text, "ERR ")
		return caughtByScript && s.reworded(ours.text, theirs.text) || ours.text != "" && s.SameText(ours.text, theirs.text)
	case ',':
		return s.SameText(ours.text, theirs.text)
	case ':':
		// A script's result that is too large, or NaN, becomes the smallest integer only on x86-64.
		return !s.X86 && ours.text == "-9223372036854775808" && (theirs.text == "9223372036854775807" || theirs.text == "0")
	}
	return false
}

// reworded reports whether two errors have the same code. The proxy's own refusals match no error of a server.
func (s Server) reworded(ours, theirs string) bool {
	if s.HasOurWording() || strings.HasPrefix(ours, "ERR redlock-proxy: ") {
		return false
	}
	ourCode, _, _ := strings.Cut(ours, " ")
	theirCode, _, _ := strings.Cut(theirs, " ")
	return ourCode == theirCode
}

// element is one line of a reply, or a bulk string with its header.
type element struct {
	raw  string
	text string // without the type, the length and line ends
}

func firstElement(replies string) element {
	line, rest, complete := strings.Cut(replies, "\r\n")
	if !complete || line == "" {
		return element{raw: replies}
	}
	headerEnd := len(replies) - len(rest)
	if line[0] != '$' && line[0] != '=' {
		return element{replies[:headerEnd], line[1:]}
	}
	length, err := strconv.Atoi(line[1:])
	if err != nil || length < 0 || length > len(rest)-len("\r\n") {
		return element{raw: replies[:headerEnd]}
	}
	return element{replies[:headerEnd+length+len("\r\n")], rest[:length]}
}
