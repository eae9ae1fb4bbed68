package resp

import (
	"bytes"
	"math"
	"strconv"
)

// AppendFloat appends f in the notation that Redis 7.2 and later use for scores and doubles,
// such as 1767560030.123, 1e-7, -inf and nan.
//
// The digits are the fewest that identify f, which is also what most client languages print.
// Redis approximates them with Grisu2, which gives about one in a thousand numbers other digits,
// such as 1.8373361438370259e+9 for 1837336143.837026. Both texts denote the same number.
func AppendFloat(dst []byte, f float64) []byte {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case f == 0 && math.Signbit(f):
		return append(dst, "-0"...)
	case f == math.Trunc(f) && math.Abs(f) <= 1<<62:
		return strconv.AppendInt(dst, int64(f), 10)
	}
	var room [32]byte
	mantissa, suffix, _ := bytes.Cut(strconv.AppendFloat(room[:0], f, 'e', -1, 64), []byte("e"))
	exponent, _ := strconv.Atoi(string(suffix))
	_, fraction, _ := bytes.Cut(mantissa, []byte("."))
	if !needsExponent(len(fraction)-exponent, exponent) {
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	dst = append(append(dst, mantissa...), 'e')
	if exponent >= 0 {
		dst = append(dst, '+')
	}
	return strconv.AppendInt(dst, int64(exponent), 10)
}

// needsExponent reports whether Redis writes a number in scientific notation. decimals is the
// number of digits after the point in plain notation, or minus the number of trailing zeros.
func needsExponent(decimals, exponent int) bool {
	const maxZeros, maxDecimals, smallExponent = 7, 6, 3
	if decimals <= 0 {
		return -decimals > maxZeros
	}
	return decimals > maxDecimals && max(exponent, -exponent) > smallExponent
}
