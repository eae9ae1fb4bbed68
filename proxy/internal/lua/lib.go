package lua

import (
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
)

// stringLib has the methods of strings.
var stringLib = stringLibrary()

// Globals are what scripts see besides KEYS and ARGV: the libraries of Lua, and
// more. They are never modified; a script that tries gets Redis's error. outside
// lists further names that Redis has.
func Globals(more map[string]Value, outside string) *Table {
	all := baseLibrary()
	maps.Copy(all, more)
	return Library(all, "", outside+" load loadstring xpcall coroutine collectgarbage gcinfo newproxy getfenv setfenv")
}

// Library makes a table that scripts cannot modify. outside lists what Redis has
// besides, whose full names begin with prefix.
func Library(fields map[string]Value, prefix, outside string) *Table {
	t := &Table{fixed: true}
	for name, v := range fields {
		t.addField(Str([]byte(name)), v)
	}
	for name := range strings.FieldsSeq(outside) {
		t.addField(Str([]byte(name)), Value{Kind: KindOutside, Str: []byte(prefix + name)})
	}
	return t
}

// Builtin makes a value of a function with one result.
func Builtin(f func(m *Machine, args []Value) (Value, error)) Value {
	return Value{Kind: KindFunction, Func: &Func{one: f}}
}

// pure makes a builtin of a function that only reads its arguments, and so calls no other builtin.
func pure(name string, f func(a *arguments) Value) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		m.pureArgs = *m.arguments(name, args)
		v := f(&m.pureArgs)
		return v, m.pureArgs.err
	})
}

// builtinMany makes one of a function that leaves its results in Machine.ret.
func builtinMany(f func(m *Machine, args []Value) error) Value {
	return Value{Kind: KindFunction, Func: &Func{many: f}}
}

// Procedure makes one of a function without a result.
func Procedure(f func(m *Machine, args []Value) error) Value {
	return builtinMany(func(m *Machine, args []Value) error {
		m.ret = m.ret[:0]
		return f(m, args)
	})
}

func baseLibrary() map[string]Value {
	return map[string]Value{
		"assert":       builtinMany(baseAssert),
		"error":        builtinMany(baseError),
		"getmetatable": Builtin(baseGetMetatable),
		"setmetatable": Builtin(baseSetMetatable),
		"ipairs":       builtinMany(baseIpairs),
		"next":         builtinMany(baseNext),
		"pairs":        builtinMany(basePairs),
		"pcall":        builtinMany(basePcall),
		"rawequal":     Builtin(baseRawEqual),
		"rawget":       Builtin(baseRawGet),
		"rawset":       Builtin(baseRawSet),
		"select":       builtinMany(baseSelect),
		"tonumber":     Builtin(baseToNumber),
		"tostring":     Builtin(baseToString),
		"type":         pure("type", baseType),
		"unpack":       builtinMany(baseUnpack),
		"_VERSION":     Str([]byte("Lua 5.1")),
		"string":       Tab(stringLib),
		"table":        Tab(tableLibrary()),
		"math":         Tab(mathLibrary()),
		"bit":          Tab(bitLibrary()),
	}
}

// argError is Lua's error about argument n, counted from 1.
func (m *Machine) argError(n int, fn, format string, args ...any) error {
	if m.method {
		if n--; n == 0 {
			return m.throwf("calling '%s' on bad self", fn)
		}
	}
	return m.throwf("bad argument #%d to '%s' (%s)", n, fn, fmt.Sprintf(format, args...))
}

// arguments reads the arguments of the builtin fn, counted from 0.
type arguments struct {
	attempt
	fn     string
	values []Value
}

func (m *Machine) arguments(fn string, values []Value) *arguments {
	return &arguments{attempt{m: m}, fn, values}
}

func (a *arguments) given(i int) bool { return nth(a.values, i).Kind != KindNil }

func (a *arguments) reject(i int, why string) {
	if a.err == nil {
		a.err = a.m.argError(i+1, a.fn, "%s", why)
	}
}

// mismatch records that argument i is not of the wanted type.
func (a *arguments) mismatch(i int, wanted string) {
	switch {
	case a.err != nil:
	case i >= len(a.values):
		a.reject(i, wanted+" expected, got no value")
	case a.values[i].Unknown():
		a.err = a.m.Needs(&a.values[i])
	default:
		a.reject(i, wanted+" expected, got "+a.values[i].typeName())
	}
}

// NumberOf is v as a number, if it is one; it ends the run if that is not known.
func (m *Machine) NumberOf(v *Value) (n float64, ok bool, err error) {
	if v.Unknown() {
		return 0, false, m.Needs(v)
	}
	n, ok = v.Number()
	return n, ok, nil
}

func (a *arguments) number(i int) float64 {
	v := nth(a.values, i)
	n, ok := v.Number()
	if !ok {
		a.mismatch(i, "number")
	}
	return n
}

// intOr is a number cut to an integer, or the default if there is none.
func (a *arguments) intOr(i, otherwise int) int {
	if !a.given(i) {
		return otherwise
	}
	return toInt(a.number(i))
}

// toInt cuts a number to an integer, within 32 bits: all that a length or a
// position can be.
func toInt(f float64) int {
	if f != f {
		return 0
	}
	return int(max(math.MinInt32, min(math.MaxInt32, f)))
}

func (a *arguments) text(i int) []byte {
	v := nth(a.values, i)
	b, ok := v.Text()
	if !ok {
		a.mismatch(i, "string")
	}
	return b
}

// table is the first argument, where builtins have a table. It is never nil.
func (a *arguments) table() *Table {
	if v := nth(a.values, 0); v.Kind == KindTable {
		return v.Table
	}
	a.mismatch(0, "table")
	return new(Table)
}

// value is an argument that may be nil but not missing.
func (a *arguments) value(i int) Value {
	if i >= len(a.values) {
		a.reject(i, "value expected")
	}
	return nth(a.values, i)
}

func baseType(a *arguments) Value {
	v := a.value(0)
	return Str([]byte(v.typeName()))
}

func baseToString(m *Machine, args []Value) (Value, error) {
	a := m.arguments("tostring", args)
	v := a.value(0)
	if a.err != nil || v.Kind == KindUnknownString {
		return v, a.err
	}
	if h := v.metamethod("__tostring"); h.Kind != KindNil {
		return m.callMeta(h, m.frame.line, v)
	}
	return m.ToString(&v)
}

// ToString is tostring for a value that is not an unknown string.
func (m *Machine) ToString(v *Value) (Value, error) {
	switch v.Kind {
	case KindNil:
		return Str([]byte("nil")), nil
	case KindBoolean:
		return Str(strconv.AppendBool(nil, v.Num != 0)), nil
	case KindNumber, KindString:
		b, _ := v.Text()
		return Str(b), nil
	case KindNull:
		return Str([]byte("userdata: (nil)")), nil
	case KindUnknownNumber:
		return Value{}, m.Needs(v)
	}
	return Value{}, m.Refuse("calls tostring on a %s", v.typeName())
}

func baseToNumber(m *Machine, args []Value) (Value, error) {
	a := m.arguments("tonumber", args)
	v, base := a.value(0), a.intOr(1, 10)
	switch {
	case a.err != nil:
		return v, a.err
	case v.Kind == KindUnknownNumber && base == 10:
		return v, nil
	case v.Unknown():
		return v, m.Needs(&v)
	case base == 10:
		if n, ok := v.Number(); ok {
			return Num(n), nil
		}
		return Value{}, nil
	case base < 2 || base > 36:
		return v, m.argError(2, "tonumber", "base out of range")
	}
	text := a.text(0)
	if a.err != nil || len(text) > maxNumeral {
		return Value{}, a.err
	}
	n, err := strconv.ParseUint(strings.Trim(string(text), " \t\n\v\f\r"), base, 64)
	if err != nil {
		return Value{}, nil
	}
	return Num(float64(n)), nil
}

func baseRawEqual(m *Machine, args []Value) (Value, error) {
	a := m.arguments("rawequal", args)
	x, y := a.value(0), a.value(1)
	if a.err != nil {
		return Value{}, a.err
	}
	equal, err := m.equal(&x, &y)
	return Bool(equal), err
}

func baseRawGet(m *Machine, args []Value) (Value, error) {
	a := m.arguments("rawget", args)
	object, key := Tab(a.table()), a.value(1)
	if a.err != nil {
		return Value{}, a.err
	}
	return m.rawIndex(&object, &key, nil, m.frame.line)
}

func baseRawSet(m *Machine, args []Value) (Value, error) {
	a := m.arguments("rawset", args)
	t, key, v := a.table(), a.value(1), a.value(2)
	if a.err != nil {
		return Value{}, a.err
	}
	return args[0], m.setField(t, &key, v, m.frame.line)
}
