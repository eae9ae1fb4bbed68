package lua

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// stringFormat follows C's printf. Go's differs in signs, prefixes and
// infinities, and pads by runes instead of bytes.
func stringFormat(m *Machine, args []Value) (Value, error) {
	a := m.arguments("format", args)
	format := a.text(0)
	var out []byte
	for next := 1; len(format) > 0 && a.err == nil; {
		before := len(out)
		text, rest, found := bytes.Cut(format, []byte("%"))
		switch out, format = append(out, text...), rest; {
		case !found:
		case len(rest) > 0 && rest[0] == '%':
			out, format = append(out, '%'), rest[1:]
		case next >= len(args):
			a.reject(next, "no value")
		default:
			var d directive
			if format, a.err = d.parse(m, rest); a.err == nil {
				out = d.append(out, a, next)
			}
			next++
		}
		a.make(len(out) - before)
	}
	return Str(out), a.err
}

// directive is %[flags][width][.precision]verb.
type directive struct {
	flags     string
	width     int
	precision int // -1: none
	verb      byte
}

func (d *directive) has(flag byte) bool { return strings.IndexByte(d.flags, flag) >= 0 }

// parse reads what follows the percent sign.
func (d *directive) parse(m *Machine, b []byte) (rest []byte, err error) {
	const flags = "-+ #0"
	for ; len(b) > 0 && strings.IndexByte(flags, b[0]) >= 0; b = b[1:] {
		if d.flags += string(b[:1]); len(d.flags) > len(flags) {
			return nil, m.throwf("invalid format (repeated flags)")
		}
	}
	d.width, b = cutTwoDigits(b)
	if d.precision = -1; len(b) > 0 && b[0] == '.' {
		d.precision, b = cutTwoDigits(b[1:])
	}
	switch {
	case len(b) == 0 || b[0] == 0:
		return nil, m.throwf("invalid option '%%' to 'format'")
	case isDecimal(b[0]):
		return nil, m.throwf("invalid format (width or precision too long)")
	}
	d.verb = b[0]
	return b[1:], nil
}

func cutTwoDigits(b []byte) (n int, rest []byte) {
	for i := 0; i < 2 && len(b) > 0 && isDecimal(b[0]); i++ {
		n, b = 10*n+int(b[0]-'0'), b[1:]
	}
	return n, b
}

// append formats argument i.
func (d *directive) append(out []byte, a *arguments, i int) []byte {
	switch d.verb {
	case 's', 'q':
		return d.appendString(out, a.text(i))
	case 'c':
		return append(out, cString(d.pad(nil, "", string([]byte{byte(a.int32(i))}), false))...)
	case 'd', 'i', 'o', 'u', 'x', 'X':
		return d.appendInteger(out, Num(a.number(i)))
	case 'e', 'E', 'f', 'g', 'G':
		return d.appendFloat(out, a.number(i))
	}
	a.throwf("invalid option '%%%s' to 'format'", []byte{d.verb})
	return out
}

// pad fills the width, with zeros after the prefix where the verb allows that.
func (d *directive) pad(out []byte, prefix, body string, zeros bool) []byte {
	switch n := max(d.width-len(prefix)-len(body), 0); {
	case d.has('-'):
		body += strings.Repeat(" ", n)
	case d.has('0') && zeros:
		prefix += strings.Repeat("0", n)
	default:
		prefix = strings.Repeat(" ", n) + prefix
	}
	return append(append(out, prefix...), body...)
}

func (d *directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.has('+'):
		return "+"
	case d.has(' '):
		return " "
	}
	return ""
}

func (d *directive) appendString(out, s []byte) []byte {
	const verbatim = 100 // Lua does not pass longer strings to printf
	switch {
	case d.verb == 'q':
		return fmt.Appendf(out, `"%s"`, sourceEscapes.Replace(string(s)))
	case d.precision >= 0:
		s = s[:min(len(s), d.precision)]
	case len(s) >= verbatim:
		return append(out, s...)
	}
	return d.pad(out, "", string(cString(s)), false)
}

func (d *directive) appendInteger(out []byte, v Value) []byte {
	prefix, digits := d.integer(v)
	if digits == "0" && d.precision == 0 {
		digits = ""
	}
	digits = strings.Repeat("0", max(d.precision-len(digits), 0)) + digits
	if d.verb == 'o' && d.has('#') && !strings.HasPrefix(digits, "0") {
		prefix = "0"
	}
	return d.pad(out, prefix, digits, d.precision < 0)
}

func (d *directive) integer(v Value) (prefix, digits string) {
	n := uint64(v.Int64())
	if v.Num >= 1<<63 && v.Num < 1<<64 {
		n = uint64(v.Num)
	}
	switch d.verb {
	case 'd', 'i':
		digits, negative := strings.CutPrefix(strconv.FormatInt(v.Int64(), 10), "-")
		return d.sign(negative), digits
	case 'u':
		return "", strconv.FormatUint(n, 10)
	case 'o':
		return "", strconv.FormatUint(n, 8)
	}
	if d.has('#') && n != 0 {
		prefix = "0" + string(d.verb)
	}
	return prefix, fmt.Sprintf("%"+string(d.verb), n)
}

func (d *directive) appendFloat(out []byte, n float64) []byte {
	sign, n := d.sign(math.Signbit(n)), math.Abs(n)
	if math.IsInf(n, 0) || math.IsNaN(n) {
		name := string(appendNumber(nil, n))
		if d.verb == 'E' || d.verb == 'G' {
			name = strings.ToUpper(name)
		}
		return d.pad(out, sign, name, false)
	}
	format, precision := "%.*", d.precision
	if d.has('#') {
		format = "%#.*"
	}
	if precision < 0 {
		precision = 6
	}
	return d.pad(out, sign, fmt.Sprintf(format+string(d.verb), precision, n), true)
}

// sourceEscapes makes a string fit between the double quotes of a Lua literal.
var sourceEscapes = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)
