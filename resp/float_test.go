package resp

import (
	"math"
	"strconv"
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestFloatsAreWrittenAsByRedis8(t *testing.T) {
	for _, want := range []string{
		// Integers up to 2^62 have all their digits.
		"0", "-0", "1000000000", "100000000000000000", "1767560000000000000", "1767560000123456768",
		"4611686018427387904", "-4611686018427387904",
		// Larger ones have the shortest digits, and at most seven zeros.
		"4611686018427389000", "9223372036854776000", "12345678901230000000", "1.23456789013e+19", "5e+18", "1e+22",
		// Up to six decimals need no exponent.
		"0.1", "-1.5", "0.000001", "0.000012", "1767560030.123", "1767560030.123456",
		// More decimals need one, unless the number is between 0.001 and 10,000.
		"0.30000000000000004", "0.0012345", "9999.1234567", "1.234567e-4", "1.00001234567e+4", "-1.7675600301234567e+9",
		"1e-7", "1.5e-10", "1e-100", "5e-324",
	} {
		f, err := strconv.ParseFloat(want, 64)
		if got := string(AppendFloat([]byte("1e-0 "), f)); err != nil || got != "1e-0 "+want {
			t.Errorf("got %q, %v; want %q after the prefix", got, err, want)
		}
	}
}

func TestFloatsReadBackUnchanged(t *testing.T) {
	random := testenv.Rand(t)
	for range 10_000 {
		f := math.Ldexp(random.Float64()-0.5, random.IntN(200)-100)
		text := string(AppendFloat(nil, f))
		if got, err := strconv.ParseFloat(text, 64); err != nil || got != f {
			t.Fatalf("%x was written as %q, which reads as %x, %v", f, text, got, err)
		}
	}
}
