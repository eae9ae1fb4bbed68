package lua

import "bytes"

// matcher reads the subject and the pattern, the first two arguments.
func (a *arguments) matcher() *matcher {
	x := &matcher{attempt: attempt{m: a.m}, subject: a.text(0)}
	if pattern := a.text(1); a.step(1 + len(pattern)/matchWorkAStep) {
		x.pattern = cString(pattern)
	}
	if a.fn != "gmatch" { // there "^" is an ordinary character
		x.pattern, x.anchored = bytes.CutPrefix(x.pattern, []byte("^"))
	}
	return x
}

// searchArgs reads the arguments of find and match.
func (m *Machine) searchArgs(args []Value, fn string) (x *matcher, from int, err error) {
	a := m.arguments(fn, args)
	x = a.matcher()
	from, _ = sliceOf(len(x.subject), a.intOr(2, 1), -1)
	return x, min(from, len(x.subject)), a.err
}

func stringFind(m *Machine, args []Value) error {
	x, from, err := m.searchArgs(args, "find")
	if err != nil {
		return err
	}
	var found bool
	if text, _ := args[1].Text(); len(args) > 3 && args[3].truthy() || !bytes.ContainsAny(cString(text), "^$*+?.([%-") {
		found = x.searchText(from, text)
	} else {
		found = x.search(from)
	}
	if !found {
		m.ret = append(m.ret[:0], Value{})
		return x.err
	}
	m.ret = append(m.ret[:0], Num(float64(x.start+1)), Num(float64(x.end)))
	if len(x.captures) > 0 {
		m.ret = x.appendValues(m.ret)
	}
	return x.err
}

// searchText is search for plain text, which costs less per byte.
func (x *matcher) searchText(from int, text []byte) bool {
	if !x.spend((len(x.subject) - from) / 2) {
		return false
	}
	at := bytes.Index(x.subject[from:], text)
	x.start, x.end = from+at, from+at+len(text)
	return at >= 0
}

func stringMatch(m *Machine, args []Value) error {
	x, from, err := m.searchArgs(args, "match")
	if err != nil {
		return err
	}
	if m.ret = append(m.ret[:0], Value{}); x.search(from) {
		m.ret = x.appendValues(m.ret[:0])
	}
	return x.err
}

func stringGmatch(m *Machine, args []Value) (Value, error) {
	a := m.arguments("gmatch", args)
	x, from := a.matcher(), 0
	if a.err != nil {
		return Value{}, a.err
	}
	return builtinMany(func(m *Machine, _ []Value) error {
		x.err = nil // the script may have caught the last one
		if m.ret = m.ret[:0]; x.search(from) {
			m.ret, from = x.appendValues(m.ret), x.next()
		}
		return x.err
	}), m.Charge(2 * costTable)
}

func stringGsub(m *Machine, args []Value) error {
	a := m.arguments("gsub", args)
	x := a.matcher()
	limit := a.intOr(3, len(x.subject)+1)
	switch {
	case a.err != nil:
		return a.err
	case len(args) > 2 && args[2].Unknown():
		return m.Needs(&args[2])
	case len(args) < 3 || !isReplacement(&args[2]):
		return m.argError(3, "gsub", "string/function/table expected")
	case x.anchored:
		limit = min(limit, 1)
	}
	var out []byte
	count, copied := 0, 0
	for from := 0; count < limit && x.search(from); from = x.next() {
		out = x.appendReplacement(x.appendText(out, x.subject[copied:x.start]), args[2])
		count, copied = count+1, x.end
	}
	out = x.appendText(out, x.subject[copied:])
	m.ret = append(m.ret[:0], Str(out), Num(float64(count)))
	return x.err
}

// isReplacement reports whether gsub accepts a value as its third argument.
func isReplacement(v *Value) bool { return joins(v) || v.Kind == KindTable || v.Kind == KindFunction }

// appendText charges for text before it copies it.
func (x *matcher) appendText(out, text []byte) []byte {
	if !x.spend(1) {
		return nil
	}
	if x.err = x.m.Charge(len(text)); x.err != nil {
		return nil
	}
	return append(out, text...)
}

func (x *matcher) appendReplacement(out []byte, with Value) []byte {
	if template, ok := with.Text(); ok {
		return x.appendTemplate(out, template)
	}
	v := x.lookUp(with)
	text, ok := v.Text()
	switch {
	case ok || x.err != nil:
	case v.Unknown():
		x.err = x.m.Needs(&v)
	case v.truthy():
		x.fail("invalid replacement value (a " + v.typeName() + ")")
	default:
		text = x.whole()
	}
	return x.appendText(out, text)
}

// lookUp asks a table or a function for the replacement of the last match.
func (x *matcher) lookUp(with Value) (v Value) {
	if with.Kind == KindTable {
		if key := x.value(0); x.spend(matchWorkAStep) {
			v, x.err = x.m.index(&with, &key, nil, x.m.frame.line)
		}
	} else if args := x.appendValues(nil); x.err == nil {
		v, x.err = x.m.callback(with.Func, args...)
	}
	return v
}

// appendTemplate expands %0 to %9 in a replacement string.
func (x *matcher) appendTemplate(out, template []byte) []byte {
	for x.err == nil {
		text, rest, escaped := bytes.Cut(template, []byte("%"))
		if out = x.appendText(out, text); !escaped {
			break
		}
		if len(rest) == 0 {
			rest = []byte{0} // Lua 5.1 copies the C string's terminator
		}
		switch text, template = rest[:1], rest[1:]; {
		case text[0] == '0':
			text = x.whole()
		case isDecimal(text[0]):
			v := x.value(int(text[0] - '1'))
			text, _ = v.Text()
		}
		out = x.appendText(out, text)
	}
	return out
}
