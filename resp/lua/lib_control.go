package lua

import "slices"

// The builtins that return several values, iterate, or raise and catch errors.

func baseAssert(m *Machine, args []Value) error {
	v, err := m.anyArg(args, 0, "assert")
	if err != nil {
		return err
	}
	if v.truthy() {
		m.ret = append(m.ret[:0], args...)
		return nil
	}
	if len(args) < 2 || args[1].Kind == KindNil {
		return m.throwf("assertion failed!")
	}
	text, err := m.stringArg(args, 1, "assert")
	if err != nil {
		return err
	}
	if err := m.Make(len(text)); err != nil {
		return err
	}
	return m.throwf("%s", text)
}

// baseError puts the place of the error in front of a text, unless level is 0.
func baseError(m *Machine, args []Value) error {
	v := nth(args, 0)
	level, err := m.intArg(args, 1, "error", 1)
	if err != nil {
		return err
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
	n, err := m.numberArg(args, 0, "select")
	if err != nil {
		return err
	}
	i := toInt(n)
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
	t, err := m.tableArg(args, "unpack")
	if err != nil {
		return err
	}
	from, err := m.intArg(args, 1, "unpack", 1)
	if err != nil {
		return err
	}
	to, err := m.intArg(args, 2, "unpack", t.length())
	if err != nil {
		return err
	}
	m.ret = m.ret[:0]
	if to-from >= maxStack {
		return m.throwf("too many results to unpack")
	}
	if to < from {
		return nil
	}
	if err := m.Step((to - from) / 16); err != nil {
		return err
	}
	for i := from; i <= to; i++ {
		m.ret = append(m.ret, t.item(i))
	}
	return nil
}

func baseNext(m *Machine, args []Value) error {
	t, err := m.tableArg(args, "next")
	if err != nil {
		return err
	}
	from := 0
	if len(args) > 1 && args[1].Kind != KindNil {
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
		i, err := m.numberArg(args, 1, "?")
		if err != nil {
			return err
		}
		t, err := m.tableArg(args, "?")
		if err != nil {
			return err
		}
		key := Num(i + 1)
		if v := t.get(&key); v.Kind != KindNil {
			m.ret = append(m.ret[:0], key, v)
			return nil
		}
		m.ret = m.ret[:0]
		return nil
	})
)

func basePairs(m *Machine, args []Value) error {
	t, err := m.tableArg(args, "pairs")
	m.ret = append(m.ret[:0], nextValue, Tab(t), Value{})
	return err
}

func baseIpairs(m *Machine, args []Value) error {
	t, err := m.tableArg(args, "ipairs")
	m.ret = append(m.ret[:0], nextItem, Tab(t), Num(0))
	return err
}
