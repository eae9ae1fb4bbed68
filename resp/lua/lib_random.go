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
	low, high := 1.0, 1.0
	for i := range args {
		n, err := m.int32Arg(args, i, "random")
		if err != nil {
			return Value{}, err
		}
		low, high = high, float64(n)
	}
	if low > high {
		return Value{}, m.argError(len(args), "random", "interval is empty")
	}
	return Num(math.Floor(r*(high-low+1)) + low), nil
}

func mathRandomSeed(m *Machine, args []Value) error {
	n, err := m.int32Arg(args, 0, "randomseed")
	if err == nil {
		m.random.seed(n)
	}
	return err
}

// int32Arg wraps around like a C cast: seeds are often times in milliseconds.
func (m *Machine) int32Arg(args []Value, i int, fn string) (int32, error) {
	n, err := m.numberArg(args, i, fn)
	v := Num(n)
	return int32(v.Int64()), err
}
