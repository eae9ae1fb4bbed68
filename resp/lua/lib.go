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
		"type":         Builtin(baseType),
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

// wantedError is argError about the type of argument i, counted from 0.
func (m *Machine) wantedError(args []Value, i int, fn, wanted string) error {
	got := "no value"
	if i < len(args) {
		if args[i].Unknown() {
			return m.Needs(&args[i])
		}
		got = args[i].typeName()
	}
	return m.argError(i+1, fn, "%s expected, got %s", wanted, got)
}

// NumberOf is v as a number, if it is one; it ends the run if that is not known.
func (m *Machine) NumberOf(v *Value) (n float64, ok bool, err error) {
	if v.Unknown() {
		return 0, false, m.Needs(v)
	}
	n, ok = v.Number()
	return n, ok, nil
}

func (m *Machine) numberArg(args []Value, i int, fn string) (float64, error) {
	if i < len(args) {
		if n, ok := args[i].Number(); ok {
			return n, nil
		}
	}
	return 0, m.wantedError(args, i, fn, "number")
}

// intArg is numberArg cut to an integer, or the default if there is none.
func (m *Machine) intArg(args []Value, i int, fn string, otherwise int) (int, error) {
	if i >= len(args) || args[i].Kind == KindNil {
		return otherwise, nil
	}
	n, err := m.numberArg(args, i, fn)
	return toInt(n), err
}

// toInt cuts a number to an integer, within 32 bits: all that a length or a
// position can be.
func toInt(f float64) int {
	if f != f {
		return 0
	}
	return int(max(math.MinInt32, min(math.MaxInt32, f)))
}

func (m *Machine) stringArg(args []Value, i int, fn string) ([]byte, error) {
	if i < len(args) {
		if b, ok := args[i].Text(); ok {
			return b, nil
		}
	}
	return nil, m.wantedError(args, i, fn, "string")
}

// tableArg is the first argument, where builtins have a table.
func (m *Machine) tableArg(args []Value, fn string) (*Table, error) {
	if len(args) > 0 && args[0].Kind == KindTable {
		return args[0].Table, nil
	}
	return nil, m.wantedError(args, 0, fn, "table")
}

// anyArg is an argument that may be nil but not missing.
func (m *Machine) anyArg(args []Value, i int, fn string) (Value, error) {
	if i < len(args) {
		return args[i], nil
	}
	return Value{}, m.argError(i+1, fn, "value expected")
}

func baseType(m *Machine, args []Value) (Value, error) {
	v, err := m.anyArg(args, 0, "type")
	return Str([]byte(v.typeName())), err
}

func baseToString(m *Machine, args []Value) (Value, error) {
	v, err := m.anyArg(args, 0, "tostring")
	if err != nil || v.Kind == KindUnknownString {
		return v, err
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
	v, err := m.anyArg(args, 0, "tonumber")
	if err != nil {
		return v, err
	}
	base, err := m.intArg(args, 1, "tonumber", 10)
	switch {
	case err != nil:
		return v, err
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
	text, err := m.stringArg(args, 0, "tonumber")
	if err != nil || len(text) > maxNumeral {
		return Value{}, err
	}
	n, err := strconv.ParseUint(strings.Trim(string(text), " \t\n\v\f\r"), base, 64)
	if err != nil {
		return Value{}, nil
	}
	return Num(float64(n)), nil
}

func baseRawEqual(m *Machine, args []Value) (Value, error) {
	for i := range 2 {
		if _, err := m.anyArg(args, i, "rawequal"); err != nil {
			return Value{}, err
		}
	}
	equal, err := m.equal(&args[0], &args[1])
	return Bool(equal), err
}

func baseRawGet(m *Machine, args []Value) (Value, error) {
	t, err := m.tableArg(args, "rawget")
	if err != nil {
		return Value{}, err
	}
	key, err := m.anyArg(args, 1, "rawget")
	if err != nil {
		return Value{}, err
	}
	object := Tab(t)
	return m.rawIndex(&object, &key, nil, m.frame.line)
}

func baseRawSet(m *Machine, args []Value) (Value, error) {
	t, err := m.tableArg(args, "rawset")
	if err != nil {
		return Value{}, err
	}
	for i := 1; i < 3; i++ {
		if _, err := m.anyArg(args, i, "rawset"); err != nil {
			return Value{}, err
		}
	}
	return args[0], m.setField(t, &args[1], args[2], m.frame.line)
}
