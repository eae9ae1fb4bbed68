package lua

// expr is an expression, ready to run.
type expr interface {
	eval(m *Machine) (Value, error)
}

// multiExpr is an expression that can have any number of values: a call or
// "...". evalAll leaves them in m.ret.
type multiExpr interface {
	expr
	evalAll(m *Machine) error
}

var _, _ multiExpr = (*callExpr)(nil), varargExpr{}

// exprList is a list of expressions, whose last one may have many values.
type exprList struct {
	exprs []expr
	rest  multiExpr // nil if there is none
}

// push puts all values on the stack.
func (l *exprList) push(m *Machine) error {
	for _, e := range l.exprs {
		v, err := e.eval(m)
		if err != nil {
			return err
		}
		if err := m.push(v); err != nil {
			return err
		}
	}
	if l.rest == nil {
		return nil
	}
	if err := l.rest.evalAll(m); err != nil {
		return err
	}
	return m.pushAll(m.ret)
}

func (m *Machine) pushAll(vs []Value) error {
	if err := m.Step(len(vs) / 16); err != nil {
		return err
	}
	if err := m.reserve(len(vs)); err != nil {
		return err
	}
	copy(m.stack[m.top-len(vs):], vs)
	return nil
}

type (
	constExpr   struct{ v Value }
	localExpr   struct{ l *variable }
	upvalueExpr struct {
		name string
		i    int
	}
	// argvExpr and keysExpr are the globals that differ from run to run.
	argvExpr struct{}
	keysExpr struct{}
	// missingExpr is a global that does not exist.
	missingExpr struct {
		name string
		line int
	}
	// outsideExpr is something of Redis's that is not modelled here.
	outsideExpr struct{ name string }
	indexExpr   struct {
		object, key expr
		line        int
	}
	// callExpr is a call of fn, or of a method of fn if that has a name.
	callExpr struct {
		fn     expr
		method Value
		args   exprList
		line   int
	}
	varargExpr struct{}
	tableExpr  struct {
		keys, values []expr // without a key: the next item
		rest         multiExpr
		line         int
	}
	funcExpr struct{ proto *proto }
)

func (e *constExpr) eval(*Machine) (Value, error) { return e.v, nil }

func (e *localExpr) eval(m *Machine) (Value, error) { return *m.local(e.l), nil }

func (e *upvalueExpr) eval(m *Machine) (Value, error) { return *m.frame.up[e.i], nil }

func (argvExpr) eval(m *Machine) (Value, error) { return Tab(&m.argv), nil }

func (keysExpr) eval(m *Machine) (Value, error) { return Tab(&m.keys), nil }

func (e *missingExpr) eval(m *Machine) (Value, error) {
	return Value{}, m.throwAt(e.line, missingGlobal, e.name)
}

func (e *outsideExpr) eval(m *Machine) (Value, error) {
	return Value{}, m.outside(e.name)
}

// outside refuses a script that uses what is not modelled.
func (m *Machine) outside(name string) error {
	return m.Refuse("uses '%s', which is not supported", name)
}

func (e *indexExpr) eval(m *Machine) (Value, error) {
	object, key, err := m.both(e.object, e.key)
	if err != nil {
		return key, err
	}
	return m.index(&object, &key, e.object, e.line)
}

// rawIndex is [Machine.index] without the metatables of tables.
func (m *Machine) rawIndex(object, key *Value, of expr, line int) (Value, error) {
	t := object.Table
	if object.Kind == KindString || object.Kind == KindUnknownString {
		t = m.strings
	} else if object.Kind != KindTable {
		return Value{}, m.typeError(line, "index", nameOf(of), object)
	}
	if key.Unknown() {
		return Value{}, m.Needs(key)
	}
	if err := m.Step(len(key.Str) / bytesAKeyStep); err != nil {
		return Value{}, err
	}
	v := t.get(key)
	if v.Kind == KindOutside {
		return v, m.outside(string(v.Str))
	}
	return v, nil
}

// typeError raises Lua's error for an operand of the wrong type; name is what
// the script calls it, if anything. An operand that is unknown has a type, so
// the real content decides.
func (m *Machine) typeError(line int, verb, name string, v *Value) error {
	switch {
	case v.Unknown():
		return m.Needs(v)
	case v.Kind == KindOutside:
		return m.outside(string(v.Str))
	case name == "":
		return m.throwAt(line, "attempt to %s a %s value", verb, v.typeName())
	}
	return m.throwAt(line, "attempt to %s %s (a %s value)", verb, name, v.typeName())
}

// nameOf names an operand the way Lua does in its errors.
func nameOf(e expr) string {
	switch e := e.(type) {
	case *localExpr:
		return "local '" + e.l.name + "'"
	case *upvalueExpr:
		return "upvalue '" + e.name + "'"
	case *indexExpr:
		if k, ok := e.key.(*constExpr); ok && k.v.Kind == KindString {
			return "field '" + string(k.v.Str) + "'"
		}
		return "field '?'"
	}
	return ""
}

// prepare finds the function to call and puts its arguments on the stack,
// from base on.
func (e *callExpr) prepare(m *Machine) (fn *Func, base int, err error) {
	if err := m.Step(1 + len(e.args.exprs)); err != nil {
		return nil, 0, err
	}
	f, err := e.fn.eval(m)
	if err != nil {
		return nil, 0, err
	}
	base = m.top
	if e.method.Kind == KindString {
		if err := m.push(f); err != nil {
			return nil, 0, err
		}
		if f, err = m.index(&f, &e.method, e.fn, e.line); err != nil {
			return nil, 0, err
		}
	}
	if err := e.args.push(m); err != nil {
		return nil, 0, err
	}
	m.frame.line, m.method = e.line, e.method.Kind == KindString
	if fn, err = m.callable(&f, base); fn == nil && err == nil {
		err = m.typeError(e.line, "call", e.name(), &f)
	}
	return fn, base, err
}

// name is what the script calls the function it calls.
func (e *callExpr) name() string {
	if e.method.Kind == KindString {
		return "method '" + string(e.method.Str) + "'"
	}
	return nameOf(e.fn)
}

func (e *callExpr) eval(m *Machine) (Value, error) {
	fn, base, err := e.prepare(m)
	if err != nil {
		return Value{}, err
	}
	if fn.one != nil {
		v, err := fn.one(m, m.stack[base:m.top])
		m.top = base
		return v, err
	}
	if err := m.call(fn, base); err != nil || len(m.ret) == 0 {
		return Value{}, err
	}
	return m.ret[0], nil
}

func (e *callExpr) evalAll(m *Machine) error {
	fn, base, err := e.prepare(m)
	if err != nil {
		return err
	}
	return m.call(fn, base)
}

func (varargExpr) eval(m *Machine) (Value, error) {
	if f := m.frame; f.nvarargs > 0 {
		return m.stack[f.varargs], nil
	}
	return Value{}, nil
}

func (varargExpr) evalAll(m *Machine) error {
	f := m.frame
	m.ret = append(m.ret[:0], m.stack[f.varargs:f.varargs+f.nvarargs]...)
	return m.Step(1)
}

// eval stores the items that have no key last, as Lua does.
func (e *tableExpr) eval(m *Machine) (Value, error) {
	t, err := m.NewTable()
	if err != nil {
		return Value{}, err
	}
	base := m.top
	for i, value := range e.values {
		if err := e.field(m, t, e.keys[i], value); err != nil {
			return Value{}, err
		}
	}
	rest := exprList{rest: e.rest}
	if err := rest.push(m); err != nil {
		return Value{}, err
	}
	items := m.stack[base:m.top]
	m.top = base
	t.setItems(items)
	return Tab(t), m.Charge(costItem * len(items))
}

// field adds one field of a table constructor, or puts an item on the stack.
func (e *tableExpr) field(m *Machine, t *Table, key, value expr) error {
	if err := m.Step(1); err != nil {
		return err
	}
	var k Value
	var err error
	if key != nil {
		if k, err = key.eval(m); err != nil {
			return err
		}
	}
	v, err := value.eval(m)
	switch {
	case err != nil:
		return err
	case key == nil:
		return m.push(v)
	}
	return m.setField(t, &k, v, e.line)
}

// setField stores into a table, with the errors of Lua.
func (m *Machine) setField(t *Table, key *Value, v Value, line int) error {
	switch {
	case t.fixed:
		return m.throwAt(line, "Attempt to modify a readonly table")
	case key.Unknown():
		return m.Needs(key)
	case key.Kind == KindNil:
		return m.throwAt(line, "table index is nil")
	case key.Kind == KindNumber && key.Num != key.Num:
		return m.throwAt(line, "table index is NaN")
	}
	if err := m.Step(len(key.Str) / bytesAKeyStep); err != nil {
		return err
	}
	return t.Set(m, *key, v)
}

func (e *funcExpr) eval(m *Machine) (Value, error) {
	p := e.proto
	if err := m.Charge(costTable + costItem*len(p.captures)); err != nil {
		return Value{}, err
	}
	fn := &Func{proto: p, up: make([]*Value, len(p.captures))}
	for i, c := range p.captures {
		if c.local != nil {
			fn.up[i] = m.frame.boxes[c.local.box]
		} else {
			fn.up[i] = m.frame.up[c.upvalue]
		}
	}
	return Value{Kind: KindFunction, Func: fn}, nil
}
