package lua

import (
	"bytes"
	"math"
	"slices"
	"strings"
)

// StructLibrary is Redis's struct: values as C lays them out in memory.
func StructLibrary() *Table {
	return Library(map[string]Value{
		"pack":   Builtin(structPack),
		"size":   Builtin(structSize),
		"unpack": builtinMany(structUnpack),
	}, "struct.", "")
}

// maxUnpacked is how many values a string may become at once. Redis ends at some thousands.
const maxUnpacked = 4000

// maxInteger is how many bytes an integer may have, and so its padding.
const maxInteger = 32

// layout reads a format: options, each a letter and perhaps a number.
type layout struct {
	left  []byte // of the format
	big   bool   // the byte order
	align uint64 // the most that anything is aligned to
}

func (a *arguments) layout() *layout {
	format := cString(a.text(0))
	a.step(1 + len(format)/64)
	return &layout{left: format, align: 1}
}

// option takes the next option off the format. What has no size of its own has 0.
func (l *layout) option(a *arguments) (option byte, size uint64) {
	option, l.left = l.left[0], l.left[1:]
	switch option {
	case 'b', 'B', 'x':
		size = 1
	case 'h', 'H':
		size = 2
	case 'f':
		size = 4
	case 'l', 'L', 'T', 'd':
		size = 8
	case 'c':
		size = l.number(a, 1)
	case 'i', 'I':
		if size = l.number(a, 4); size > maxInteger {
			a.throwf("integral size %d is larger than limit of %d", size, maxInteger)
		}
	}
	if !a.step(1) {
		return ' ', 0 // an option without effect
	}
	return option, size
}

func (l *layout) number(a *arguments, otherwise uint64) uint64 {
	digits := 0
	n := uint64(0)
	for ; digits < len(l.left) && '0' <= l.left[digits] && l.left[digits] <= '9'; digits++ {
		if n = n*10 + uint64(l.left[digits]-'0'); n > math.MaxInt32 {
			a.throwf("integral size overflow")
			return 0
		}
	}
	if digits == 0 {
		return otherwise
	}
	l.left = l.left[digits:]
	return n
}

// padding is what is missing at a position until an option is aligned.
func (l *layout) padding(option byte, size, at uint64) uint64 {
	if size == 0 || option == 'c' {
		return 0
	}
	size = min(size, l.align)
	return (size - at&(size-1)) & (size - 1)
}

// control does what an option says that stands for no value.
func (l *layout) control(a *arguments, option byte) {
	switch option {
	case ' ':
	case '<', '>':
		l.big = option == '>'
	case '!':
		if l.align = l.number(a, 8); l.align == 0 || l.align&(l.align-1) != 0 {
			a.throwf("alignment %d is not a power of 2", l.align)
		}
	default:
		a.reject(0, "invalid format option '"+string([]byte{option})+"'")
	}
}

func isInteger(option byte) bool { return strings.IndexByte("bBhHlLTiI", option) >= 0 }

func structPack(m *Machine, args []Value) (Value, error) {
	a := m.arguments("pack", args)
	l := a.layout()
	a.values = append(args[:len(args):len(args)], Value{}) // what is missing is nil here
	var out []byte
	for next := 1; len(l.left) > 0 && a.err == nil; {
		option, size := l.option(a)
		before := len(out)
		out = append(out, make([]byte, l.padding(option, size, uint64(before)))...)
		switch {
		case option == 'x':
			out = append(out, 0)
		case option == 'c' || option == 's':
			out = a.packText(out, next, option, size)
			next++
		case size > 0 || isInteger(option):
			out = l.appendBits(out, bitsOf(option, a.number(next)), int(size))
			next++
		default:
			l.control(a, option)
		}
		a.make(len(out) - before)
	}
	return Str(out), a.err
}

// packText appends the first bytes of a string, or all of it if size is 0.
func (a *arguments) packText(out []byte, i int, option byte, size uint64) []byte {
	s := a.text(i)
	if size == 0 {
		size = uint64(len(s))
	}
	if size > uint64(len(s)) {
		a.reject(i+1, "string too short") // Redis names the one behind it
		return out
	}
	out = append(out, s[:size]...)
	if option == 's' {
		out = append(out, 0)
	}
	return out
}

// bitsOf is what an option makes of a number.
func bitsOf(option byte, n float64) uint64 {
	switch {
	case option == 'f':
		return uint64(math.Float32bits(float32(n)))
	case option == 'd':
		return math.Float64bits(n)
	case n >= 1<<64:
		return 0
	case n >= 1<<63:
		return uint64(n)
	}
	v := Num(n)
	return uint64(v.Int64())
}

func (l *layout) appendBits(out []byte, bits uint64, size int) []byte {
	for i := range size {
		if l.big {
			i = size - 1 - i
		}
		out = append(out, byte(bits>>(8*i)))
	}
	return out
}

func structUnpack(m *Machine, args []Value) error {
	a := m.arguments("unpack", args)
	l, data, at := a.layout(), a.text(1), a.offset()
	m.ret = m.ret[:0]
	for len(l.left) > 0 && a.err == nil {
		if len(m.ret) > maxUnpacked {
			return m.exceed("unpacks more than %d values at once", maxUnpacked)
		}
		at = l.unpack(a, data, at)
	}
	m.ret = append(m.ret, Num(float64(int64(at+1))))
	return a.err
}

// offset is where to begin, which scripts count from 1.
func (a *arguments) offset() uint64 {
	if !a.given(2) {
		return 0
	}
	at := bitsOf('L', a.number(2))
	if at == 0 {
		a.reject(2, "offset must be 1 or greater")
	}
	return at - 1
}

// unpack does what the next option says, and returns where the one behind it begins.
func (l *layout) unpack(a *arguments, data []byte, at uint64) uint64 {
	m := a.m
	option, size := l.option(a)
	at += l.padding(option, size, at)
	if option == 'c' && size == 0 && holds(data, at, 0) {
		size, a.err = m.previousSize()
	}
	if !holds(data, at, size) {
		a.reject(1, "data string too short")
		return 0
	}
	switch {
	case option == 'x':
	case option == 'c':
		m.ret = append(m.ret, Str(data[at:at+size:at+size]))
	case option == 's':
		text, _, ended := bytes.Cut(data[at:], []byte{0})
		if a.step(StepsOf(len(text))) && !ended {
			a.throwf("unfinished string in data")
		}
		m.ret = append(m.ret, Str(slices.Clip(text)))
		size = uint64(len(text)) + 1
	case size > 0 || isInteger(option):
		m.ret = append(m.ret, Num(numberOf(option, l.bits(data[at:at+size]), int(size))))
	default:
		l.control(a, option)
	}
	return at + size
}

// holds says that data has size bytes at a position, which may be any number.
func holds(data []byte, at, size uint64) bool {
	length := uint64(len(data))
	return size <= length && at <= length-size
}

// previousSize takes the last result off: it is the length of what follows.
func (m *Machine) previousSize() (uint64, error) {
	last := len(m.ret) - 1
	if last >= 0 {
		if n, ok := m.ret[last].Number(); ok {
			m.ret = m.ret[:last]
			return bitsOf('L', n), nil
		}
	}
	return 0, m.throwf("format 'c0' needs a previous size")
}

// bits reads an integer, of which the last 8 bytes count.
func (l *layout) bits(data []byte) (bits uint64) {
	for i := range data {
		if !l.big {
			i = len(data) - 1 - i
		}
		bits = bits<<8 | uint64(data[i])
	}
	return bits
}

// numberOf is what an option makes of so many bytes.
func numberOf(option byte, bits uint64, size int) float64 {
	switch {
	case option == 'f':
		return float64(math.Float32frombits(uint32(bits)))
	case option == 'd':
		return math.Float64frombits(bits)
	case option < 'a':
		return float64(bits)
	}
	// As C extends the sign, which is odd for more than 8 bytes.
	if sign := ^uint64(0) << ((size*8 - 1) & 63); bits&sign != 0 {
		bits |= sign
	}
	return float64(int64(bits))
}

func structSize(m *Machine, args []Value) (Value, error) {
	a := m.arguments("size", args)
	l, total := a.layout(), uint64(0)
	for len(l.left) > 0 && a.err == nil {
		option, size := l.option(a)
		total += l.padding(option, size, total) + size
		switch {
		case option == 's':
			a.reject(0, "option 's' has no fixed size")
		case option == 'c' && size == 0:
			a.reject(0, "option 'c0' has no fixed size")
		case !inEscape('w', option): // Redis forgives unknown letters here
			l.control(a, option)
		}
	}
	return Num(float64(total)), a.err
}
