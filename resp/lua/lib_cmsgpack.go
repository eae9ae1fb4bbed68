package lua

import (
	"encoding/binary"
	"math"
	"math/bits"
)

const (
	maxPackDepth   = 16   // what lies deeper is packed as nil
	maxUnpackDepth = 1000 // Redis ends at some thousands
)

// MessagePackLibrary is Redis's cmsgpack.
func MessagePackLibrary() *Table {
	return Library(map[string]Value{
		"pack":         Builtin(msgpackPack),
		"unpack":       builtinMany(msgpackUnpack),
		"unpack_one":   builtinMany(msgpackUnpackOne),
		"unpack_limit": builtinMany(msgpackUnpackLimit),
		"_NAME":        Str([]byte("cmsgpack")),
		"_VERSION":     Str([]byte("lua-cmsgpack 0.4.0")),
	}, "cmsgpack.", "_COPYRIGHT _DESCRIPTION")
}

func msgpackPack(m *Machine, args []Value) (Value, error) {
	if len(args) == 0 {
		return Value{}, m.throwf("bad argument #0 to 'pack' (MessagePack pack needs input.)")
	}
	w := msgpackWriter{m: m}
	for i := range args {
		if err := w.value(&args[i], 0); err != nil {
			return Value{}, err
		}
	}
	return Str(w.out), nil
}

type msgpackWriter struct {
	m   *Machine
	out []byte
}

func (w *msgpackWriter) value(v *Value, depth int) error {
	before := len(w.out)
	switch {
	case v.Unknown():
		return w.m.Needs(v)
	case v.Kind == KindTable && depth < maxPackDepth:
		return w.table(v.Table, depth+1)
	case v.Kind == KindString && 32 <= len(v.Str) && len(v.Str) <= math.MaxUint8:
		w.out = append(append(w.out, 0xd9, byte(len(v.Str))), v.Str...)
	case v.Kind == KindString:
		w.out = append(appendHead(w.out, len(v.Str), 0xa0, 32, 0xda), v.Str...)
	case v.Kind == KindBoolean:
		w.out = append(w.out, 0xc2+byte(v.Num))
	case v.Kind == KindNumber && float64(v.Int64()) == v.Num:
		w.out = appendPackedInt(w.out, v.Int64())
	case v.Kind == KindNumber && float64(float32(v.Num)) == v.Num:
		w.out = binary.BigEndian.AppendUint32(append(w.out, 0xca), math.Float32bits(float32(v.Num)))
	case v.Kind == KindNumber:
		w.out = binary.BigEndian.AppendUint64(append(w.out, 0xcb), math.Float64bits(v.Num))
	default:
		w.out = append(w.out, 0xc0)
	}
	return w.m.Make(len(w.out) - before)
}

// appendHead appends a type and a length: in one byte if that is below the limit, or
// else as 16 or 32 bits behind another.
func appendHead(out []byte, n int, short byte, limit int, long byte) []byte {
	switch {
	case n < limit:
		return append(out, short|byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(out, long), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(out, long+1), uint32(n))
}

// appendPackedInt takes the shortest form. What is not negative has one without a sign.
func appendPackedInt(out []byte, n int64) []byte {
	first, width := byte(0xcc), bits.Len64(uint64(n))
	if n < 0 {
		first, width = 0xd0, bits.Len64(uint64(^n))+1
	}
	switch {
	case -32 <= n && n <= 127:
		return append(out, byte(n))
	case width <= 8:
		return append(out, first, byte(n))
	case width <= 16:
		return binary.BigEndian.AppendUint16(append(out, first+1), uint16(n))
	case width <= 32:
		return binary.BigEndian.AppendUint32(append(out, first+2), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(out, first+3), uint64(n))
}

// table packs an array if the keys are 1, 2, … without a gap, and else a map.
func (w *msgpackWriter) table(t *Table, depth int) error {
	pairs, last, array := 0, 0.0, true
	err := w.m.EachPair(t, func(key, _ *Value) error {
		pairs++
		array = array && key.Kind == KindNumber && key.Num >= 1 && key.Num == math.Trunc(key.Num)
		last = max(last, key.Num)
		return nil
	})
	if err != nil {
		return err
	}
	before := len(w.out)
	array = array && last == float64(pairs)
	if array {
		w.out = appendHead(w.out, pairs, 0x90, 16, 0xdc)
	} else {
		w.out = appendHead(w.out, pairs, 0x80, 16, 0xde)
	}
	if err := w.m.Make(len(w.out) - before); err != nil {
		return err
	}
	return w.m.EachPair(t, func(key, val *Value) error {
		if !array {
			if err := w.value(key, depth); err != nil {
				return err
			}
		}
		return w.value(val, depth)
	})
}

func msgpackUnpack(m *Machine, args []Value) error {
	return m.unpackMessages(args, "unpack", 0, 0)
}

func msgpackUnpackOne(m *Machine, args []Value) error {
	offset, err := m.intArg(args, 1, "unpack_one", 0)
	if err != nil {
		return err
	}
	return m.unpackMessages(args, "unpack_one", 1, offset)
}

func msgpackUnpackLimit(m *Machine, args []Value) error {
	limit, err := m.numberArg(args, 1, "unpack_limit")
	if err != nil {
		return err
	}
	offset, err := m.intArg(args, 2, "unpack_limit", 0)
	if err != nil {
		return err
	}
	return m.unpackMessages(args, "unpack_limit", toInt(limit), offset)
}

// unpackMessages returns all values in a string; or, if there is a limit or an offset, where
// the next ones begin (-1 if there are none), and so many values.
func (m *Machine) unpackMessages(args []Value, fn string, limit, offset int) error {
	data, err := m.stringArg(args, 0, fn)
	switch {
	case err != nil:
		return err
	case offset < 0 || limit < 0:
		return m.throwf("Invalid request to unpack with offset of %d and limit of %d.", offset, len(data))
	case offset > len(data):
		return m.throwf("Start offset %d greater than input length %d.", offset, len(data))
	}
	m.ret = m.ret[:0]
	all := limit == 0 && offset == 0
	if !all {
		m.ret = append(m.ret, Value{})
	}
	r := msgpackReader{m: m, left: data[offset:]}
	for n := 0; len(r.left) > 0 && (all || n < limit); n++ {
		if n == maxUnpacked {
			return m.exceed("unpacks more than %d values at once", maxUnpacked)
		}
		v, err := r.value(0)
		if err != nil {
			return err
		}
		m.ret = append(m.ret, v)
	}
	switch {
	case all:
	case len(r.left) == 0:
		m.ret[0] = Num(-1)
	default:
		m.ret[0] = Num(float64(len(data) - len(r.left)))
	}
	return nil
}

type msgpackReader struct {
	m    *Machine
	left []byte
}

func (r *msgpackReader) take(n uint64) ([]byte, error) {
	if n > uint64(len(r.left)) {
		return nil, r.m.throwf("Missing bytes in input.")
	}
	b := r.left[:n:n]
	r.left = r.left[n:]
	return b, nil
}

// bits takes an integer of so many bytes.
func (r *msgpackReader) bits(size int) (n uint64, err error) {
	b, err := r.take(uint64(size))
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return n, err
}

// text takes a string, unless its length could not be read.
func (r *msgpackReader) text(length uint64, err error) (Value, error) {
	if err != nil {
		return Value{}, err
	}
	b, err := r.take(length)
	return Str(b), err
}

func (r *msgpackReader) value(depth int) (Value, error) {
	if err := r.m.Step(1); err != nil {
		return Value{}, err
	}
	if depth > maxUnpackDepth {
		return Value{}, r.m.exceed("unpacks data nested more than %d deep", maxUnpackDepth)
	}
	first, err := r.bits(1)
	if err != nil {
		return Value{}, err
	}
	switch c := byte(first); {
	case c < 0x80 || c >= 0xe0:
		return Num(float64(int8(c))), nil
	case c < 0x90:
		return r.table(first&0xf, true, depth)
	case c < 0xa0:
		return r.table(first&0xf, false, depth)
	case c < 0xc0:
		return r.text(first&0x1f, nil)
	case c == 0xc0:
		return Value{}, nil
	case c == 0xc2 || c == 0xc3:
		return Bool(c == 0xc3), nil
	case c == 0xca:
		bits, err := r.bits(4)
		return Num(float64(math.Float32frombits(uint32(bits)))), err
	case c == 0xcb:
		bits, err := r.bits(8)
		return Num(math.Float64frombits(bits)), err
	case 0xcc <= c && c <= 0xcf:
		n, err := r.bits(1 << (c - 0xcc))
		return Num(float64(int64(n))), err // as Redis does, which has no larger integers
	case 0xd0 <= c && c <= 0xd3:
		size := 1 << (c - 0xd0)
		n, err := r.bits(size)
		unused := 64 - 8*size
		return Num(float64(int64(n<<unused) >> unused)), err
	case c == 0xd9:
		return r.text(r.bits(1))
	case c == 0xda || c == 0xdb:
		return r.text(r.bits(2 << (c & 1)))
	case c >= 0xdc:
		length, err := r.bits(2 << (c & 1))
		if err != nil {
			return Value{}, err
		}
		return r.table(length, c >= 0xde, depth)
	}
	return Value{}, r.m.throwf("Bad data format in input.")
}

// table reads a map or an array with so many items.
func (r *msgpackReader) table(length uint64, isMap bool, depth int) (Value, error) {
	t, err := r.m.NewTable()
	if err != nil {
		return Value{}, err
	}
	for i := range length {
		key := Num(float64(i + 1))
		if isMap {
			if key, err = r.value(depth + 1); err != nil {
				return Value{}, err
			}
		}
		v, err := r.value(depth + 1)
		switch {
		case err != nil:
			return Value{}, err
		case key.Kind == KindNil:
			return Value{}, r.m.Throw(Str([]byte("table index is nil")))
		case key.Kind == KindNumber && key.Num != key.Num:
			return Value{}, r.m.Throw(Str([]byte("table index is NaN")))
		}
		if err := t.Set(r.m, key, v); err != nil {
			return Value{}, err
		}
	}
	return Tab(t), nil
}
