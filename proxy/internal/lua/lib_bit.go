package lua

import (
	"fmt"
	"math"
	"math/bits"
)

// bitLibrary is Lua BitOp: operations on 32 bits with signed results.
func bitLibrary() *Table {
	return Library(map[string]Value{
		"tobit":   bitUnary("tobit", func(x uint32) uint32 { return x }),
		"bnot":    bitUnary("bnot", func(x uint32) uint32 { return ^x }),
		"bswap":   bitUnary("bswap", bits.ReverseBytes32),
		"band":    bitFold("band", func(x, y uint32) uint32 { return x & y }),
		"bor":     bitFold("bor", func(x, y uint32) uint32 { return x | y }),
		"bxor":    bitFold("bxor", func(x, y uint32) uint32 { return x ^ y }),
		"lshift":  bitShift("lshift", func(x uint32, n int) uint32 { return x << n }),
		"rshift":  bitShift("rshift", func(x uint32, n int) uint32 { return x >> n }),
		"arshift": bitShift("arshift", func(x uint32, n int) uint32 { return uint32(int32(x) >> n) }),
		"rol":     bitShift("rol", bits.RotateLeft32),
		"ror":     bitShift("ror", func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) }),
		"tohex":   Builtin(bitToHex),
	}, "bit.", "")
}

// bits rounds a number to the nearest integer modulo 2^32. Adding the bias
// moves that integer into the low bits of the mantissa.
func (a *arguments) bits(i int) uint32 {
	const bias = 1<<52 + 1<<51
	return uint32(math.Float64bits(a.number(i) + bias))
}

func bitsValue(x uint32) Value { return Num(float64(int32(x))) }

func bitUnary(name string, f func(uint32) uint32) Value {
	return pure(name, func(a *arguments) Value { return bitsValue(f(a.bits(0))) })
}

func bitFold(name string, f func(x, y uint32) uint32) Value {
	return pure(name, func(a *arguments) Value {
		x := a.bits(0)
		for i := len(a.values) - 1; i > 0 && a.err == nil; i-- {
			x = f(x, a.bits(i))
		}
		return bitsValue(x)
	})
}

func bitShift(name string, f func(x uint32, n int) uint32) Value {
	return pure(name, func(a *arguments) Value { return bitsValue(f(a.bits(0), int(a.bits(1)%32))) })
}

// bitToHex is bit.tohex(x [, digits]); a negative count selects upper case.
func bitToHex(m *Machine, args []Value) (Value, error) {
	const most = 8
	a := m.arguments("tohex", args)
	x, count := a.bits(0), uint32(most)
	if len(args) > 1 {
		count = a.bits(1)
	}
	if a.err != nil {
		return Value{}, a.err
	}
	format := "%08x"
	if int32(count) < 0 {
		format, count = "%08X", -count
	}
	return Str(fmt.Appendf(nil, format, x)[most-min(count, most):]), m.Charge(most)
}
