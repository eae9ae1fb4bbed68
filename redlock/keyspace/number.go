package keyspace

import (
	"bytes"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// ParseInt parses an integer exactly as Redis does: decimal digits with an
// optional '-', and no spaces, '+', leading zeros or "-0".
func ParseInt(b []byte) (n int64, ok bool) {
	digits := b
	negative := len(b) > 1 && b[0] == '-'
	if negative {
		digits = b[1:]
	}
	if len(digits) == 0 || len(digits) > 19 || digits[0] == '0' && len(b) > 1 {
		return 0, false
	}
	var u uint64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		u = u*10 + uint64(c-'0')
	}
	switch {
	case negative && u <= -math.MinInt64:
		return -int64(u), true
	case !negative && u <= math.MaxInt64:
		return int64(u), true
	}
	return 0, false
}

// parseFloat parses what C's strtod does, but for spaces and NaN.
func parseFloat(b []byte) (f float64, ok bool) {
	const longest = 512 // INCRBYFLOAT writes up to 309 digits, and must read them again
	s := strings.ToLower(string(b[:min(len(b), longest+1)]))
	if len(s) > longest || strings.Contains(s, "_") {
		return 0, false
	}
	if strings.Contains(s, "0x") && !strings.Contains(s, "p") {
		s += "p0"
	}
	f, err := strconv.ParseFloat(s, 64)
	if f == 0 {
		f = 0 // not -0
	}
	return f, err == nil && !math.IsNaN(f)
}

// A C long double on x86-64 has this many bits of precision, and rounds a number to zero
// unless it exceeds this power of two.
const (
	longDoublePrecision = 64
	longDoubleUnderflow = -16446
)

// parseLongDouble parses an operand of INCRBYFLOAT, within the range of a float64 or infinite. Like
// Redis, it refuses a number that underflows. Adding one would take time that grows with its exponent.
func parseLongDouble(b []byte) (x *big.Float, ok bool) {
	f, ok := parseFloat(b)
	if !ok {
		return nil, false
	}
	x = new(big.Float).SetPrec(longDoublePrecision)
	if math.IsInf(f, 0) || f == 0 && hasZeroMantissa(b) {
		return x.SetFloat64(f), true
	}
	if _, _, err := x.Parse(string(b), 0); err != nil {
		return nil, false
	}
	if f != 0 {
		return x, true
	}
	underflow := new(big.Float).SetMantExp(big.NewFloat(1), longDoubleUnderflow)
	return x, new(big.Float).Abs(x).Cmp(underflow) > 0
}

// hasZeroMantissa reports whether a valid number is zero, whatever its exponent.
func hasZeroMantissa(b []byte) bool {
	exponent := "eE"
	if bytes.ContainsAny(b, "xX") {
		exponent = "pP"
	}
	rest := bytes.TrimLeft(b, "+-0.xX")
	return len(rest) == 0 || strings.IndexByte(exponent, rest[0]) >= 0
}

// addFloats adds y to x, and writes the sum as INCRBYFLOAT does, with up to 17 decimals. It fails
// if the sum is not finite.
func addFloats(x, y *big.Float) (sum []byte, ok bool) {
	if x.IsInf() || y.IsInf() { // Add panics for opposite infinities
		return nil, false
	}
	switch f, _ := x.Add(x, y).Float64(); {
	case math.IsInf(f, 0):
		return nil, false
	case math.Abs(f) < 1e-18: // Text would first compute up to 16,000 decimals
		return []byte("0"), true
	}
	text := x.Text('f', 17)
	text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	if text == "-0" || text == "" {
		text = "0"
	}
	return []byte(text), true
}

// span turns the first and the last index of a range, negative ones counted from the
// end, into those of a slice of n.
func span(first, last int64, n int) (from, to int) {
	size := int64(n)
	if first < 0 {
		first = max(first+size, 0)
	}
	if last < 0 {
		last += size
	}
	if last = min(last, size-1); first > last {
		return 0, 0
	}
	return int(first), int(last) + 1
}
