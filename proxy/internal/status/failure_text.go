package status

import (
	"bytes"
	"strconv"
	"strings"
)

// An argument may be a secret from minSecret bytes on. An error may quote only the beginning
// of a long one, so secretPrefix bytes are enough to recognize it.
const (
	minSecret    = 4
	secretPrefix = 32
)

// withoutValues returns the beginning of an error text without what it quotes from the command's
// arguments or from a script, which may be tokens. The work for each argument is bounded.
func withoutValues(text string, args [][]byte) string {
	var hidden [maxFailureText + secretPrefix]bool
	head := []byte(text[:min(len(text), len(hidden))])
	head, _, _ = bytes.Cut(head, []byte(" near '"))
	if option := []byte("ERR Unsupported option"); bytes.HasPrefix(head, option) { // a script may have computed it
		head = option
	}
	for _, arg := range args[min(2, len(args)):] {
		if len(arg) >= minSecret {
			hide(hidden[:], head, arg)
		}
	}
	var b strings.Builder
	for i, c := range head[:min(len(head), maxFailureText+1)] {
		switch {
		case !hidden[i] && i < maxFailureText:
			b.WriteByte(c)
		case i == 0 || !hidden[i-1]:
			b.WriteString("…")
		}
	}
	return b.String()
}

// hide marks the bytes of text that quote arg.
func hide(hidden []bool, text, arg []byte) {
	for at := 0; ; {
		skipped := bytes.Index(text[at:], arg[:min(len(arg), secretPrefix)])
		if skipped < 0 {
			return
		}
		at += skipped
		for i := 0; i < len(arg) && at < len(text) && text[at] == arg[i]; i, at = i+1, at+1 {
			hidden[at] = true
		}
	}
}

// escaped cuts a text to maxFailureText bytes, and escapes what a terminal would not print.
func escaped(text string) string {
	var b strings.Builder
	b.Grow(min(len(text), maxFailureText))
	for _, r := range text {
		switch {
		case b.Len() >= maxFailureText:
			return b.String() + "…"
		case strconv.IsPrint(r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}
