package lua

import "math"

// Proxies on different processors serve the same keys, so a script must compute the same
// numbers on each. The functions in this file cover the operations that Go leaves to the processor.

// invalidNaN is the NaN that x86-64 returns for an invalid operation. Its sign bit is set,
// whereas arm64 clears it, and scripts see the sign as "-nan".
const invalidNaN = 0xfff8 << 48

// portableNaN returns the result of an operation on x and y, with the same NaN on every processor.
func portableNaN(result, x, y float64) float64 {
	switch {
	case !math.IsNaN(result):
		return result
	case math.IsNaN(x):
		return x
	case math.IsNaN(y):
		return y
	}
	return math.Float64frombits(invalidNaN)
}

func sqrt(x float64) float64 { return portableNaN(math.Sqrt(x), x, x) }

// pow returns x to the power of y. It is correctly rounded in nearly all cases, like the C function
// that Redis calls. math.Pow is less exact, and depends on the processor unless y is an integer.
func pow(x, y float64) float64 {
	whole, fraction := math.Modf(math.Abs(y))
	ordinaryBase := x > 0 && x <= math.MaxFloat64 || x < 0 && fraction == 0
	if !ordinaryBase || !(whole < 1<<63) {
		return math.Pow(x, y) // 0, ±1, an infinity or NaN
	}
	base := doubleDouble{high: x}
	root := base.fractionalPower(fraction)
	power := base.integerPower(uint64(whole)).mul(root)
	// Near the limits of float64, the low part underflows or the high part overflows.
	inRange := math.Abs(power.high) > 1e-280 && math.Abs(power.high) < 1e280
	switch {
	case inRange && y < 0:
		return power.reciprocal()
	case inRange:
		return power.high
	case y < 0:
		return math.Pow(x, -whole) / root.high
	}
	return math.Pow(x, whole) * root.high
}

// doubleDouble is the unevaluated sum of two numbers, which gives it about 106 bits of precision
// (Dekker, 1971). Each product is either converted explicitly or part of math.FMA, because
// the compiler may otherwise fuse it with an addition on some processors.
type doubleDouble struct{ high, low float64 }

// normalized requires that high has the larger magnitude.
func normalized(high, low float64) doubleDouble {
	sum := high + low
	return doubleDouble{sum, low - (sum - high)}
}

func (a doubleDouble) mul(b doubleDouble) doubleDouble {
	high := float64(a.high * b.high)
	low := math.FMA(a.high, b.high, -high)
	return normalized(high, math.FMA(a.high, b.low, math.FMA(a.low, b.high, low)))
}

func (a doubleDouble) sqrt() doubleDouble {
	root := math.Sqrt(a.high)
	remainder := math.FMA(-root, root, a.high) + a.low
	return normalized(root, remainder/(root+root))
}

func (a doubleDouble) reciprocal() float64 {
	quotient := 1 / a.high
	remainder := math.FMA(-quotient, a.low, math.FMA(-quotient, a.high, 1))
	return math.FMA(quotient, remainder, quotient)
}

// integerPower multiplies the repeated squares that the bits of n select.
func (a doubleDouble) integerPower(n uint64) doubleDouble {
	power := doubleDouble{high: 1}
	for ; n > 0; n >>= 1 {
		if n&1 == 1 {
			power = power.mul(a)
		}
		a = a.mul(a)
	}
	return power
}

// fractionalPower multiplies the repeated square roots that the bits of a fraction in [0, 1) select.
func (a doubleDouble) fractionalPower(fraction float64) doubleDouble {
	const maxBits = 80 // later roots differ from 1 by less than 2^-70
	power := doubleDouble{high: 1}
	for i := 0; i < maxBits && fraction > 0; i++ {
		a = a.sqrt()
		if fraction *= 2; fraction >= 1 {
			power = power.mul(a)
			fraction--
		}
	}
	return power
}
