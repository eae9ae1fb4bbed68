package keyspace

import (
	"strings"
	"testing"
	"time"
)

// The replies are those of Redis 8 on x86-64.
func TestFloatIncrementsWithExtremeNumbers(t *testing.T) {
	const (
		infinite  = "ERR increment would produce NaN or Infinity"
		notFinite = "ERR value is NaN or Infinity"
	)
	for _, test := range []struct{ stored, by, want, wantOfHash string }{
		{"inf", "-inf", infinite, notFinite},
		{"-inf", "+inf", infinite, notFinite},
		{"inf", "inf", infinite, notFinite},
		{"inf", "1", infinite, infinite},
		{"1", "-INFINITY", infinite, notFinite},
		{"1", "nan", notFloat, notFloat},
		{"1", "1e99999999", notFloat, notFloat},
		{"0", "1e-99999999", notFloat, notFloat},
		{"0", "-1e-999999999", notFloat, notFloat},
		{"0", "1e-99999999999999999999", notFloat, notFloat},
		{"1e-99999999", "1", notFloat, "ERR hash value is not a float"},
		{"1", "0x1p-99999999", notFloat, notFloat},
		{"1", "0x0ep-99999999", notFloat, notFloat},
		{"1", "0x1p-16446", notFloat, notFloat},
		{"1", "0x1.1p-16446", "1", "1"},
		{"1", "1.8e-4951", notFloat, notFloat},
		{"1", "1.9e-4951", "1", "1"},
		{"0", "-1e-4950", "0", "0"},
		{"0", "6e-18", "0.00000000000000001", "0.00000000000000001"},
		{"1", "0e99999999", "1", "1"},
		{"1", "-0.0E-99999999999999999999", "1", "1"},
		{"1", "0x0.0p-99999999", "1", "1"},
	} {
		keys := New([]byte("g"), nil)
		do := func(line string) string { return string(keys.Do(words(strings.Fields(line)), time.Now()).Text) }
		do("set g " + test.stored)
		do("hset {g}h f " + test.stored)
		if got, ofHash := do("incrbyfloat g "+test.by), do("hincrbyfloat {g}h f "+test.by); got != test.want || ofHash != test.wantOfHash {
			t.Errorf("%s + %s: got %q and %q, want %q and %q", test.stored, test.by, got, ofHash, test.want, test.wantOfHash)
		}
	}
}
