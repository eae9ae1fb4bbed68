package lua

import (
	"math"
	"testing"

	"redlock-proxy/internal/testenv"
)

// The expected values are those of the GNU C library.
func TestPowIsCorrectlyRounded(t *testing.T) {
	for _, test := range []struct{ x, y, want float64 }{
		{2, 0.3, 1.2311444133449163},
		{8.47, 0.59, 3.527371584994226},
		{6.94, 5.11, 19922.640305073284},
		{2.11, 4.45, 27.73683647320273},
		{3, -0.7, 0.4634630567719698},
		{10, -2.5, 0.0031622776601683794},
		{0.9, 17, 0.16677181699666577},
		{-1.1, 51, -129.1299381676654},
		{1.0000001, 1e9, 2.6881038582144647e+43},
		{123456.789, 1e-10, 1.0000000011723646},
		{10, -5, 1e-5},
		{10, 22, 1e22},
		{81, 0.25, 3},
	} {
		if got := pow(test.x, test.y); got != test.want {
			t.Errorf("%v^%v: got %v, want %v", test.x, test.y, got, test.want)
		}
	}
}

func TestPowAgreesWithTheStandardLibrary(t *testing.T) {
	numbers := []float64{math.NaN()}
	for _, n := range []float64{0, 5e-324, 1e-300, 0.5, 1, 1.5, 2, 3, 1023, 1024, 1074.5, 1 << 53, 1 << 63, 1e300, math.MaxFloat64, math.Inf(1)} {
		numbers = append(numbers, n, -n)
	}
	random := testenv.Rand(t)
	for range 100 {
		numbers = append(numbers, random.NormFloat64()*10)
	}
	for _, x := range numbers {
		for _, y := range numbers {
			if x == 5e-324 && y != math.Trunc(y) {
				continue // math.Log is wrong for subnormal numbers on amd64
			}
			got, want := pow(x, y), math.Pow(x, y)
			same := math.Float64bits(got) == math.Float64bits(want)
			near := !math.IsInf(want, 0) && math.Abs(got-want) <= math.Abs(want)*1e-12+1e-322
			if !same && (!near || math.Signbit(got) != math.Signbit(want)) {
				t.Errorf("%v^%v: got %v, want %v", x, y, got, want)
			}
		}
	}
}
