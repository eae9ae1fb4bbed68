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
	w := msgpackWriter{attempt: attempt{m: m}}
	for i := range args {
		w.value(&args[i], 0)
	}
	return Str(w.out), w.err
}

type msgpackWriter struct {
	attempt
	out []byte
}

func (w *msgpackWriter) value(v *Value, depth int) {
	before := len(w.out)
	switch {
	case w.err != nil:
	case v.Unknown():
		w.err = w.m.Needs(v)
	case v.Kind == KindTable && depth < maxPackDepth:
		w.table(v.Table, depth+1)
		return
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
	w.make(len(w.out) - before)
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
func (w *msgpackWriter) table(t *Table, depth int) {
	pairs, last, array := 0, 0.0, true
	w.eachPair(t, func(key, _ *Value) {
		pairs++
		array = array && key.Kind == KindNumber && key.Num >= 1 && key.Num == math.Trunc(key.Num)
		last = max(last, key.Num)
	})
	before := len(w.out)
	array = array && last == float64(pairs)
	if array {
		w.out = appendHead(w.out, pairs, 0x90, 16, 0xdc)
	} else {
		w.out = appendHead(w.out, pairs, 0x80, 16, 0xde)
	}
	w.make(len(w.out) - before)
	w.eachPair(t, func(key, val *Value) {
		if !array {
			w.value(key, depth)
		}
		w.value(val, depth)
	})
}

func msgpackUnpack(m *Machine, args []Value) error {
	return m.unpackMessages(m.arguments("unpack", args), 0, 0)
}

func msgpackUnpackOne(m *Machine, args []Value) error {
	a := m.arguments("unpack_one", args)
	return m.unpackMessages(a, 1, a.intOr(1, 0))
}

func msgpackUnpackLimit(m *Machine, args []Value) error {
	a := m.arguments("unpack_limit", args)
	return m.unpackMessages(a, toInt(a.number(1)), a.intOr(2, 0))
}

// unpackMessages returns all values in a string; or, if there is a limit or an offset, where
// the next ones begin (-1 if there are none), and so many values.
func (m *Machine) unpackMessages(a *arguments, limit, offset int) error {
	data := a.text(0)
	switch {
	case a.err != nil:
		return a.err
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
	r := msgpackReader{attempt: a.attempt, left: data[offset:]}
	for n := 0; r.err == nil && len(r.left) > 0 && (all || n < limit); n++ {
		if n == maxUnpacked {
			return m.exceed("unpacks more than %d values at once", maxUnpacked)
		}
		m.ret = append(m.ret, r.value(0))
	}
	switch {
	case all:
	case len(r.left) == 0:
		m.ret[0] = Num(-1)
	default:
		m.ret[0] = Num(float64(len(data) - len(r.left)))
	}
	return r.err
}

type msgpackReader struct {
	attempt
	left []byte
}

func (r *msgpackReader) take(n uint64) []byte {
	if r.err != nil || n > uint64(len(r.left)) {
		r.throwf("Missing bytes in input.")
		return nil
	}
	b := r.left[:n:n]
	r.left = r.left[n:]
	return b
}

// bits takes an integer of so many bytes.
func (r *msgpackReader) bits(size int) (n uint64) {
	for _, c := range r.take(uint64(size)) {
		n = n<<8 | uint64(c)
	}
	return n
}

func (r *msgpackReader) value(depth int) Value {
	if r.step(1) && depth > maxUnpackDepth {
		r.err = r.m.exceed("unpacks data nested more than %d deep", maxUnpackDepth)
	}
	switch c := r.bits(1); {
	case c < 0x80 || c >= 0xe0:
		return Num(float64(int8(c)))
	case c < 0xa0:
		return r.table(c&0xf, c < 0x90, depth)
	case c < 0xc0:
		return Str(r.take(c & 0x1f))
	case c == 0xc0:
		return Value{}
	case c == 0xc2 || c == 0xc3:
		return Bool(c == 0xc3)
	case c == 0xca:
		return Num(float64(math.Float32frombits(uint32(r.bits(4)))))
	case c == 0xcb:
		return Num(math.Float64frombits(r.bits(8)))
	case 0xcc <= c && c <= 0xcf:
		return Num(float64(int64(r.bits(1 << (c - 0xcc))))) // as Redis does, which has no larger integers
	case 0xd0 <= c && c <= 0xd3:
		size := 1 << (c - 0xd0)
		unused := 64 - 8*size
		return Num(float64(int64(r.bits(size)<<unused) >> unused))
	case 0xd9 <= c && c <= 0xdb:
		return Str(r.take(r.bits(1 << (c - 0xd9))))
	case c >= 0xdc:
		return r.table(r.bits(2<<(c&1)), c >= 0xde, depth)
	}
	r.throwf("Bad data format in input.")
	return Value{}
}

// table reads a map or an array with so many items.
func (r *msgpackReader) table(length uint64, isMap bool, depth int) Value {
	t := r.newTable()
	for i := uint64(0); i < length && r.err == nil; i++ {
		key := Num(float64(i + 1))
		if isMap {
			key = r.value(depth + 1)
		}
		switch v := r.value(depth + 1); {
		case r.err != nil:
		case key.Kind == KindNil:
			r.err = r.m.Throw(Str([]byte("table index is nil")))
		case key.Kind == KindNumber && key.Num != key.Num:
			r.err = r.m.Throw(Str([]byte("table index is NaN")))
		default:
			r.err = t.Set(r.m, key, v)
		}
	}
	return Tab(t)
}
