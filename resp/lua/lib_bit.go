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

// bitsArg rounds a number to the nearest integer modulo 2^32. Adding the bias
// moves that integer into the low bits of the mantissa.
func (m *Machine) bitsArg(args []Value, i int, fn string) (uint32, error) {
	const bias = 1<<52 + 1<<51
	n, err := m.numberArg(args, i, fn)
	return uint32(math.Float64bits(n + bias)), err
}

func bitsValue(x uint32) Value { return Num(float64(int32(x))) }

func bitUnary(name string, f func(uint32) uint32) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		x, err := m.bitsArg(args, 0, name)
		return bitsValue(f(x)), err
	})
}

func bitFold(name string, f func(x, y uint32) uint32) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		x, err := m.bitsArg(args, 0, name)
		for i := len(args) - 1; i > 0 && err == nil; i-- {
			var y uint32
			y, err = m.bitsArg(args, i, name)
			x = f(x, y)
		}
		return bitsValue(x), err
	})
}

func bitShift(name string, f func(x uint32, n int) uint32) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		x, err := m.bitsArg(args, 0, name)
		if err != nil {
			return Value{}, err
		}
		n, err := m.bitsArg(args, 1, name)
		return bitsValue(f(x, int(n%32))), err
	})
}

// bitToHex is bit.tohex(x [, digits]); a negative count selects upper case.
func bitToHex(m *Machine, args []Value) (Value, error) {
	const most = 8
	x, err := m.bitsArg(args, 0, "tohex")
	count := uint32(most)
	if err == nil && len(args) > 1 {
		count, err = m.bitsArg(args, 1, "tohex")
	}
	if err != nil {
		return Value{}, err
	}
	format := "%08x"
	if int32(count) < 0 {
		format, count = "%08X", -count
	}
	return Str(fmt.Appendf(nil, format, x)[most-min(count, most):]), m.Charge(most)
}
