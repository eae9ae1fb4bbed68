package lua

import (
	"bytes"
	"slices"
)

func stringLibrary() *Table {
	return Library(map[string]Value{
		"byte":    builtinMany(stringByte),
		"char":    Builtin(stringChar),
		"find":    builtinMany(stringFind),
		"format":  Builtin(stringFormat),
		"gmatch":  Builtin(stringGmatch),
		"gsub":    builtinMany(stringGsub),
		"match":   builtinMany(stringMatch),
		"len":     pure("len", stringLen),
		"lower":   stringFunc("lower", changeCase('A', 'a')),
		"upper":   stringFunc("upper", changeCase('a', 'A')),
		"rep":     Builtin(stringRep),
		"reverse": stringFunc("reverse", slices.Reverse),
		"sub":     Builtin(stringSub),
	}, "string.", "dump gfind")
}

// stringFunc is a builtin that returns a copy of a string, which f changes in place.
func stringFunc(name string, f func(s []byte)) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		a := m.arguments(name, args)
		s := a.text(0)
		if !a.make(len(s)) {
			return Value{}, a.err
		}
		changed := append([]byte{}, s...)
		f(changed)
		return Str(changed), nil
	})
}

// changeCase maps the ASCII alphabet that begins at from to the one that begins at to.
func changeCase(from, to byte) func(s []byte) {
	return func(s []byte) {
		for i, c := range s {
			if from <= c && c <= from+('z'-'a') {
				s[i] = c - from + to
			}
		}
	}
}

func stringLen(a *arguments) Value { return Num(float64(len(a.text(0)))) }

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

func stringSub(m *Machine, args []Value) (Value, error) {
	a := m.arguments("sub", args)
	s := a.text(0)
	from, to := sliceOf(len(s), toInt(a.number(1)), a.intOr(2, -1))
	if a.err != nil || from >= to {
		return Str(nil), a.err
	}
	return Str(s[from:to:to]), nil
}

func stringByte(m *Machine, args []Value) error {
	a := m.arguments("byte", args)
	s, i := a.text(0), a.intOr(1, 1)
	from, to := sliceOf(len(s), i, a.intOr(2, i))
	if a.err != nil {
		return a.err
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
	a, b := m.arguments("char", args), make([]byte, len(args))
	a.make(len(b))
	for i := 0; i < len(b) && a.err == nil; i++ {
		n := toInt(a.number(i))
		if b[i] = byte(n); int(b[i]) != n {
			a.reject(i, "invalid value")
		}
	}
	return Str(b), a.err
}

func stringRep(m *Machine, args []Value) (Value, error) {
	a := m.arguments("rep", args)
	s, count := a.text(0), max(toInt(a.number(1)), 0)
	if len(s) > 0 && count > m.allowedMemory/len(s) {
		count = m.allowedMemory/len(s) + 1 // more than there is; charge will say so
	}
	if !a.make(count * len(s)) {
		return Value{}, a.err
	}
	return Str(bytes.Repeat(s, count)), nil
}
