package lua

import "math"

// rand48 is the POSIX generator of that name. Redis uses it too, so a script that
// calls math.randomseed gets the same numbers from both.
type rand48 uint64

func (r *rand48) seed(n int32) { *r = rand48(uint32(n))<<16 | 0x330e }

// float returns the next number in [0, 1).
func (r *rand48) float() float64 {
	*r = (*r*0x5deece66d + 0xb) % (1 << 48)
	return float64(*r>>17%math.MaxInt32) / math.MaxInt32
}

// mathRandom is math.random([[low,] high]).
func mathRandom(m *Machine, args []Value) (Value, error) {
	r := m.random.float()
	if len(args) == 0 {
		return Num(r), nil
	}
	if len(args) > 2 {
		return Value{}, m.throwf("wrong number of arguments")
	}
	a := m.arguments("random", args)
	low, high := 1.0, 1.0
	for i := range args {
		low, high = high, float64(a.int32(i))
	}
	if low > high {
		a.reject(len(args)-1, "interval is empty")
	}
	return Num(math.Floor(r*(high-low+1)) + low), a.err
}

func mathRandomSeed(m *Machine, args []Value) error {
	a := m.arguments("randomseed", args)
	if n := a.int32(0); a.err == nil {
		m.random.seed(n)
	}
	return a.err
}

// int32 wraps around like a C cast: seeds are often times in milliseconds.
func (a *arguments) int32(i int) int32 {
	v := Num(a.number(i))
	return int32(v.Int64())
}
