package lua

import "bytes"

func stringLibrary() *Table {
	return Library(map[string]Value{
		"byte":    builtinMany(stringByte),
		"char":    Builtin(stringChar),
		"find":    builtinMany(stringFind),
		"format":  Builtin(stringFormat),
		"gmatch":  Builtin(stringGmatch),
		"gsub":    builtinMany(stringGsub),
		"match":   builtinMany(stringMatch),
		"len":     Builtin(stringLen),
		"lower":   stringFunc("lower", asciiLower),
		"upper":   stringFunc("upper", asciiUpper),
		"rep":     Builtin(stringRep),
		"reverse": stringFunc("reverse", reversed),
		"sub":     Builtin(stringSub),
	}, "string.", "dump gfind")
}

// stringFunc is a builtin that makes a string of the same length, byte by byte.
func stringFunc(name string, f func(dst, src []byte)) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		s, err := m.stringArg(args, 0, name)
		if err != nil {
			return Value{}, err
		}
		if err := m.Make(len(s)); err != nil {
			return Value{}, err
		}
		dst := make([]byte, len(s))
		f(dst, s)
		return Str(dst), nil
	})
}

func asciiLower(dst, src []byte) {
	for i, c := range src {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst[i] = c
	}
}

func asciiUpper(dst, src []byte) {
	for i, c := range src {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		dst[i] = c
	}
}

func reversed(dst, src []byte) {
	for i, c := range src {
		dst[len(src)-1-i] = c
	}
}

func stringLen(m *Machine, args []Value) (Value, error) {
	s, err := m.stringArg(args, 0, "len")
	return Num(float64(len(s))), err
}

// sliceOf turns Lua's positions, from 1 and negative from the end, into a
// slice's. An empty span has from >= to.
func sliceOf(length, i, j int) (from, to int) {
	if i < 0 {
		i = max(length+i+1, 1)
	}
	if j < 0 {
		j = length + j + 1
	}
	return max(i, 1) - 1, min(j, length)
}

// span reads the positions in arguments at and at+1.
func (m *Machine) span(args []Value, at, length, first, last int, fn string) (from, to int, err error) {
	i, err := m.intArg(args, at, fn, first)
	if err != nil {
		return 0, 0, err
	}
	j, err := m.intArg(args, at+1, fn, last)
	if err != nil {
		return 0, 0, err
	}
	from, to = sliceOf(length, i, j)
	return from, to, nil
}

func stringSub(m *Machine, args []Value) (Value, error) {
	s, err := m.stringArg(args, 0, "sub")
	if err != nil {
		return Value{}, err
	}
	if _, err := m.numberArg(args, 1, "sub"); err != nil {
		return Value{}, err
	}
	from, to, err := m.span(args, 1, len(s), 1, -1, "sub")
	if err != nil || from >= to {
		return Str(nil), err
	}
	return Str(s[from:to:to]), nil
}

func stringByte(m *Machine, args []Value) error {
	s, err := m.stringArg(args, 0, "byte")
	if err != nil {
		return err
	}
	i, err := m.intArg(args, 1, "byte", 1)
	if err != nil {
		return err
	}
	from, to, err := m.span(args, 1, len(s), i, i, "byte")
	if err != nil {
		return err
	}
	m.ret = m.ret[:0]
	if to-from >= maxStack {
		return m.throwf("string slice too long")
	}
	for ; from < to; from++ {
		m.ret = append(m.ret, Num(float64(s[from])))
	}
	return m.Step(len(m.ret) / 16)
}

func stringChar(m *Machine, args []Value) (Value, error) {
	if err := m.Make(len(args)); err != nil {
		return Value{}, err
	}
	b := make([]byte, len(args))
	for i := range args {
		n, err := m.numberArg(args, i, "char")
		if err != nil {
			return Value{}, err
		}
		if b[i] = byte(toInt(n)); int(b[i]) != toInt(n) {
			return Value{}, m.argError(i+1, "char", "invalid value")
		}
	}
	return Str(b), nil
}

func stringRep(m *Machine, args []Value) (Value, error) {
	s, err := m.stringArg(args, 0, "rep")
	if err != nil {
		return Value{}, err
	}
	n, err := m.numberArg(args, 1, "rep")
	if err != nil {
		return Value{}, err
	}
	count := max(toInt(n), 0)
	if len(s) > 0 && count > maxMemory/len(s) {
		count = maxMemory/len(s) + 1 // more than there is; charge will say so
	}
	if err := m.Make(count * len(s)); err != nil {
		return Value{}, err
	}
	return Str(bytes.Repeat(s, count)), nil
}
