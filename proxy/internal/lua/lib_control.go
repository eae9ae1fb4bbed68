package lua

import "slices"

// The builtins that return several values, iterate, or raise and catch errors.

func baseAssert(m *Machine, args []Value) error {
	a := m.arguments("assert", args)
	if v := a.value(0); v.truthy() {
		m.ret = append(m.ret[:0], args...)
		return nil
	}
	if !a.given(1) {
		a.throwf("assertion failed!")
	} else if text := a.text(1); a.make(len(text)) {
		a.throwf("%s", text)
	}
	return a.err
}

// baseError puts the place of the error in front of a text, unless level is 0.
func baseError(m *Machine, args []Value) error {
	a := m.arguments("error", args)
	v, level := nth(args, 0), a.intOr(1, 1)
	if a.err != nil {
		return a.err
	}
	if v.Unknown() {
		return m.Needs(&v)
	}
	if text, ok := v.Text(); ok && level > 0 {
		if err := m.Make(len(text)); err != nil {
			return err
		}
		v = Str(append(m.place(level), text...))
	}
	return m.Throw(v)
}

var errField = Str([]byte("err"))

// basePcall is Redis's pcall: of an error table it passes on the text only.
func basePcall(m *Machine, args []Value) error {
	if len(args) == 0 {
		return m.argError(1, "pcall", "value expected")
	}
	frame, depth, native := m.frame, m.depth, m.native
	f, base := args[0], m.top-len(args)+1
	fn, err := m.callable(&f, base)
	if err != nil {
		return err
	}
	if m.method = false; fn != nil {
		m.native = fn.proto == nil
		m.catchers++
		err = m.call(fn, base)
		m.catchers--
	} else {
		m.native = true
		err = m.typeError(m.frame.line, "call", "", &f)
	}
	m.frame, m.depth, m.native = frame, depth, native
	switch err {
	case nil:
		m.ret = slices.Insert(m.ret, 0, Bool(true))
		return m.Step(len(m.ret) / 16)
	case ErrThrown:
		v := m.Thrown
		if v.Kind == KindTable {
			switch text, err := m.index(&v, &errField, nil, m.frame.line); {
			case err != nil:
				return err
			case text.Unknown():
				return m.Needs(&text)
			case text.Kind == KindString:
				v = text
			}
		}
		m.ret = append(m.ret[:0], Bool(false), v)
		return nil
	}
	return err
}

func baseSelect(m *Machine, args []Value) error {
	if len(args) > 0 && args[0].Kind == KindString && string(args[0].Str) == "#" {
		m.ret = append(m.ret[:0], Num(float64(len(args)-1)))
		return nil
	}
	a := m.arguments("select", args)
	i := toInt(a.number(0))
	if a.err != nil {
		return a.err
	}
	if i < 0 {
		i += len(args)
	}
	if i < 1 {
		return m.argError(1, "select", "index out of range")
	}
	m.ret = append(m.ret[:0], args[min(i, len(args)):]...)
	return m.Step(len(m.ret) / 16)
}

func baseUnpack(m *Machine, args []Value) error {
	a := m.arguments("unpack", args)
	t := a.table()
	from, to := a.intOr(1, 1), a.intOr(2, t.length())
	m.ret = m.ret[:0]
	if to-from >= maxStack {
		a.throwf("too many results to unpack")
	}
	if to < from || !a.step((to-from)/16) {
		return a.err
	}
	for i := from; i <= to; i++ {
		m.ret = append(m.ret, t.item(i))
	}
	return nil
}

func baseNext(m *Machine, args []Value) error {
	a := m.arguments("next", args)
	t, from := a.table(), 0
	if a.err != nil {
		return a.err
	}
	if a.given(1) {
		if args[1].Unknown() {
			return m.Needs(&args[1])
		}
		if from = t.position(&args[1]); from == 0 {
			return m.Throw(Str([]byte("invalid key to 'next'")))
		}
	}
	key, v, at, ok := t.after(from)
	if ok {
		m.ret = append(m.ret[:0], key, v)
	} else {
		m.ret = append(m.ret[:0], Value{})
	}
	return m.Step((at - from) / 16)
}

// nextValue is what pairs returns to iterate with, nextItem ipairs.
var (
	nextValue = builtinMany(baseNext)
	nextItem  = builtinMany(func(m *Machine, args []Value) error {
		a := m.arguments("?", args)
		key, t := Num(a.number(1)+1), a.table()
		if a.err != nil {
			return a.err
		}
		if v := t.get(&key); v.Kind != KindNil {
			m.ret = append(m.ret[:0], key, v)
			return nil
		}
		m.ret = m.ret[:0]
		return nil
	})
)

func basePairs(m *Machine, args []Value) error {
	a := m.arguments("pairs", args)
	m.ret = append(m.ret[:0], nextValue, Tab(a.table()), Value{})
	return a.err
}

func baseIpairs(m *Machine, args []Value) error {
	a := m.arguments("ipairs", args)
	m.ret = append(m.ret[:0], nextItem, Tab(a.table()), Num(0))
	return a.err
}
