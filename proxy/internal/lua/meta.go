package lua

import "slices"

// Metatables as in Lua 5.1. Only tables have one that scripts can change. Operators look for a
// metamethod after their usual cases, and each lookup in a chain or call counts as a step.

// maxChain is Lua's limit for a chain of __index or __newindex tables.
const maxChain = 100

// stringMeta is the metatable of all strings.
var stringMeta = Library(map[string]Value{"__index": Tab(stringLib)}, "", "")

// metamethod returns the handler of an event, or nil.
func (v *Value) metamethod(event string) Value {
	if v.Kind != KindTable || v.Table.meta == nil {
		return Value{}
	}
	return v.Table.meta.Field(event)
}

// eitherMetamethod is the handler of a binary operator. The left operand's comes first.
func eitherMetamethod(a, b *Value, event string) Value {
	if h := a.metamethod(event); h.Kind != KindNil {
		return h
	}
	return b.metamethod(event)
}

// comparison calls the handler of an event if both operands have the same one.
func (m *Machine) comparison(a, b Value, event string, line int) (result, handled bool, err error) {
	h, other := a.metamethod(event), b.metamethod(event)
	if h.Unknown() || other.Unknown() {
		return false, true, m.Needs(&h, &other)
	}
	if h.Kind == KindNil || !rawEqual(&h, &other) {
		return false, false, nil
	}
	v, err := m.callMeta(h, line, a, b)
	return v.truthy(), true, err
}

// lessByMeta is < or <= for tables. Without __le, a <= b means not (b < a).
func (m *Machine) lessByMeta(a, b Value, orEqual bool, line int) (result, handled bool, err error) {
	if !orEqual {
		return m.comparison(a, b, "__lt", line)
	}
	if result, handled, err = m.comparison(a, b, "__le", line); handled {
		return result, true, err
	}
	result, handled, err = m.comparison(b, a, "__lt", line)
	return !result, handled, err
}

// callable returns the function that a call of f runs, or nil. If that is a __call handler,
// it inserts f before the arguments, which are on the stack from base on.
func (m *Machine) callable(f *Value, base int) (*Func, error) {
	if f.Kind == KindFunction {
		return f.Func, nil
	}
	h := f.metamethod("__call")
	if h.Kind != KindFunction {
		return nil, nil
	}
	if err := m.reserve(1); err != nil {
		return nil, err
	}
	copy(m.stack[base+1:m.top], m.stack[base:])
	m.stack[base] = *f
	return h.Func, m.Step(1 + (m.top-base)/16)
}

// callMeta calls a handler and returns its first result.
func (m *Machine) callMeta(h Value, line int, args ...Value) (Value, error) {
	if m.frame.line = line; h.Kind != KindFunction {
		call := h.metamethod("__call")
		if call.Kind != KindFunction {
			return Value{}, m.typeError(line, "call", "", &h)
		}
		h, args = call, append([]Value{h}, args...)
	}
	return m.invoke(h.Func, m.native, args)
}

// index reads a field of object, which of names in an error.
func (m *Machine) index(object, key *Value, of expr, line int) (Value, error) {
	in := *object
	for range maxChain {
		v, err := m.rawIndex(&in, key, of, line)
		if err != nil || v.Kind != KindNil {
			return v, err
		}
		switch h := in.metamethod("__index"); h.Kind {
		case KindNil:
			return v, nil
		case KindFunction:
			return m.callMeta(h, line, in, *key)
		default:
			in, of = h, nil
		}
		if err := m.Step(1); err != nil {
			return v, err
		}
	}
	return Value{}, m.throwAt(line, "loop in gettable")
}

// setIndex assigns to a field of object, which of names in an error.
func (m *Machine) setIndex(object, key, v Value, of expr, line int) error {
	for range maxChain {
		if object.Kind != KindTable {
			return m.typeError(line, "index", nameOf(of), &object)
		}
		h := object.metamethod("__newindex")
		if h.Kind == KindNil || key.Kind == KindNil || key.Num != key.Num {
			return m.setField(object.Table, &key, v, line)
		}
		switch old, err := m.rawIndex(&object, &key, of, line); {
		case err != nil:
			return err
		case old.Kind != KindNil:
			return m.setField(object.Table, &key, v, line)
		case h.Kind == KindFunction:
			_, err = m.callMeta(h, line, object, key, v)
			return err
		}
		if err := m.Step(1); err != nil {
			return err
		}
		object, of = h, nil
	}
	return m.throwAt(line, "loop in settable")
}

func hasConcat(v Value) bool { return v.metamethod("__concat").Kind != KindNil }

// joinByMeta concatenates from the right, two parts at a time.
func (e *concatExpr) joinByMeta(m *Machine, parts []Value) (right Value, err error) {
	if err := m.Step(len(parts)); err != nil {
		return right, err
	}
	parts = slices.Clone(parts) // handlers use the stack
	right = parts[len(parts)-1]
	for i := len(parts) - 2; i >= 0 && err == nil; i-- {
		if h := eitherMetamethod(&parts[i], &right, "__concat"); h.Kind != KindNil {
			right, err = m.callMeta(h, e.line, parts[i], right)
		} else {
			right, err = e.join(m, []Value{parts[i], right}, e.parts[i:])
		}
	}
	return right, err
}

func baseGetMetatable(m *Machine, args []Value) (Value, error) {
	a := m.arguments("getmetatable", args)
	v := a.value(0)
	switch {
	case v.Kind == KindString || v.Kind == KindUnknownString:
		return Tab(stringMeta), nil
	case v.Kind != KindTable || v.Table.meta == nil:
		return Value{}, a.err
	}
	if shown := v.metamethod("__metatable"); shown.Kind != KindNil {
		return shown, nil
	}
	return Tab(v.Table.meta), nil
}

func baseSetMetatable(m *Machine, args []Value) (Value, error) {
	a := m.arguments("setmetatable", args)
	t := a.table()
	switch {
	case a.err != nil:
		return Value{}, a.err
	case len(args) < 2 || args[1].Kind != KindNil && args[1].Kind != KindTable:
		return Value{}, m.argError(2, "setmetatable", "nil or table expected")
	case args[0].metamethod("__metatable").Kind != KindNil:
		return Value{}, m.throwf("cannot change a protected metatable")
	case t.fixed:
		return Value{}, m.Throw(Str([]byte("Attempt to modify a readonly table")))
	}
	t.meta = args[1].Table
	return args[0], nil
}
