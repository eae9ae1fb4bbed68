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

func (m *Machine) layoutArg(args []Value, fn string) (*layout, error) {
	format, err := m.stringArg(args, 0, fn)
	if err != nil {
		return nil, err
	}
	format = cString(format)
	return &layout{left: format, align: 1}, m.Step(1 + len(format)/64)
}

// option takes the next option off the format. What has no size of its own has 0.
func (l *layout) option(m *Machine) (option byte, size uint64, err error) {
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
		size, err = l.number(m, 1)
	case 'i', 'I':
		if size, err = l.number(m, 4); err == nil && size > maxInteger {
			err = m.throwf("integral size %d is larger than limit of %d", size, maxInteger)
		}
	}
	if err != nil {
		return option, 0, err
	}
	return option, size, m.Step(1)
}

func (l *layout) number(m *Machine, otherwise uint64) (uint64, error) {
	digits := 0
	n := uint64(0)
	for ; digits < len(l.left) && '0' <= l.left[digits] && l.left[digits] <= '9'; digits++ {
		if n = n*10 + uint64(l.left[digits]-'0'); n > math.MaxInt32 {
			return 0, m.throwf("integral size overflow")
		}
	}
	if digits == 0 {
		return otherwise, nil
	}
	l.left = l.left[digits:]
	return n, nil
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
func (l *layout) control(m *Machine, option byte, fn string) error {
	switch option {
	case ' ':
	case '<', '>':
		l.big = option == '>'
	case '!':
		n, err := l.number(m, 8)
		if err != nil {
			return err
		}
		if n == 0 || n&(n-1) != 0 {
			return m.throwf("alignment %d is not a power of 2", n)
		}
		l.align = n
	default:
		return m.argError(1, fn, "invalid format option '%s'", []byte{option})
	}
	return nil
}

func isInteger(option byte) bool { return strings.IndexByte("bBhHlLTiI", option) >= 0 }

func structPack(m *Machine, args []Value) (Value, error) {
	l, err := m.layoutArg(args, "pack")
	if err != nil {
		return Value{}, err
	}
	args = append(args[:len(args):len(args)], Value{}) // what is missing is nil here
	var out []byte
	next := 1
	for len(l.left) > 0 {
		option, size, err := l.option(m)
		if err != nil {
			return Value{}, err
		}
		before := len(out)
		out = append(out, make([]byte, l.padding(option, size, uint64(before)))...)
		switch {
		case option == 'x':
			out = append(out, 0)
		case option == 'c' || option == 's':
			out, err = m.packText(out, args, next, option, size)
			next++
		case size > 0 || isInteger(option):
			var n float64
			n, err = m.numberArg(args, next, "pack")
			out = l.appendBits(out, bitsOf(option, n), int(size))
			next++
		default:
			err = l.control(m, option, "pack")
		}
		if err != nil {
			return Value{}, err
		}
		if err := m.Make(len(out) - before); err != nil {
			return Value{}, err
		}
	}
	return Str(out), nil
}

// packText appends the first bytes of a string, or all of it if size is 0.
func (m *Machine) packText(out []byte, args []Value, i int, option byte, size uint64) ([]byte, error) {
	s, err := m.stringArg(args, i, "pack")
	if err != nil {
		return out, err
	}
	if size == 0 {
		size = uint64(len(s))
	}
	if size > uint64(len(s)) {
		return out, m.argError(i+2, "pack", "string too short") // Redis names the one behind it
	}
	out = append(out, s[:size]...)
	if option == 's' {
		out = append(out, 0)
	}
	return out, nil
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
	l, err := m.layoutArg(args, "unpack")
	if err != nil {
		return err
	}
	data, err := m.stringArg(args, 1, "unpack")
	if err != nil {
		return err
	}
	at, err := m.offsetArg(args)
	if err != nil {
		return err
	}
	m.ret = m.ret[:0]
	for len(l.left) > 0 {
		if len(m.ret) > maxUnpacked {
			return m.exceed("unpacks more than %d values at once", maxUnpacked)
		}
		if at, err = l.unpack(m, data, at); err != nil {
			return err
		}
	}
	m.ret = append(m.ret, Num(float64(int64(at+1))))
	return nil
}

// offsetArg is where to begin, which scripts count from 1.
func (m *Machine) offsetArg(args []Value) (uint64, error) {
	if len(args) < 3 || args[2].Kind == KindNil {
		return 0, nil
	}
	n, err := m.numberArg(args, 2, "unpack")
	if err != nil {
		return 0, err
	}
	at := bitsOf('L', n)
	if at == 0 {
		return 0, m.argError(3, "unpack", "offset must be 1 or greater")
	}
	return at - 1, nil
}

// unpack does what the next option says, and returns where the one behind it begins.
func (l *layout) unpack(m *Machine, data []byte, at uint64) (uint64, error) {
	option, size, err := l.option(m)
	if err != nil {
		return 0, err
	}
	at += l.padding(option, size, at)
	if option == 'c' && size == 0 && holds(data, at, 0) {
		if size, err = m.previousSize(); err != nil {
			return 0, err
		}
	}
	if !holds(data, at, size) {
		return 0, m.argError(2, "unpack", "data string too short")
	}
	switch {
	case option == 'x':
	case option == 'c':
		m.ret = append(m.ret, Str(data[at:at+size:at+size]))
	case option == 's':
		text, _, ended := bytes.Cut(data[at:], []byte{0})
		if err := m.Step(StepsOf(len(text))); err != nil {
			return 0, err
		}
		if !ended {
			return 0, m.throwf("unfinished string in data")
		}
		m.ret = append(m.ret, Str(slices.Clip(text)))
		size = uint64(len(text)) + 1
	case size > 0 || isInteger(option):
		m.ret = append(m.ret, Num(numberOf(option, l.bits(data[at:at+size]), int(size))))
	default:
		err = l.control(m, option, "unpack")
	}
	return at + size, err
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
	l, err := m.layoutArg(args, "size")
	if err != nil {
		return Value{}, err
	}
	total := uint64(0)
	for len(l.left) > 0 {
		option, size, err := l.option(m)
		if err != nil {
			return Value{}, err
		}
		total += l.padding(option, size, total) + size
		switch {
		case option == 's':
			err = m.argError(1, "size", "option 's' has no fixed size")
		case option == 'c' && size == 0:
			err = m.argError(1, "size", "option 'c0' has no fixed size")
		case !inEscape('w', option): // Redis forgives unknown letters here
			err = l.control(m, option, "size")
		}
		if err != nil {
			return Value{}, err
		}
	}
	return Num(float64(total)), nil
}
