package lua

// stmt is a statement, ready to run.
type stmt interface {
	exec(m *Machine) (jump, error)
}

// jump says where to go after a statement.
type jump uint8

const (
	flowNext   jump = iota
	flowBreak       // out of the innermost loop
	flowReturn      // out of the function, with m.ret
)

func execBlock(m *Machine, block []stmt) (jump, error) {
	for _, s := range block {
		if err := m.Step(1); err != nil {
			return flowNext, err
		}
		if flow, err := s.exec(m); flow != flowNext || err != nil {
			return flow, err
		}
	}
	return flowNext, nil
}

type (
	localStmt struct {
		locals []*variable
		values exprList
	}
	// recursiveStmt is "local function f", which may call itself.
	recursiveStmt struct {
		local *variable
		fn    *funcExpr
	}
	assignStmt struct {
		targets []expr // localExpr, upvalueExpr, indexExpr, missingExpr
		values  exprList
		line    int
	}
	callStmt struct{ call *callExpr }
	ifStmt   struct{ clauses []ifClause }
	ifClause struct {
		condition expr // always true for else, and for a do block
		body      []stmt
	}
	// loopStmt is while, or repeat if the condition comes last and ends it.
	loopStmt struct {
		condition expr
		body      []stmt
		repeat    bool
	}
	countStmt struct {
		local              *variable
		first, limit, step expr
		body               []stmt
		line               int
	}
	eachStmt struct {
		locals []*variable
		values exprList
		body   []stmt
		line   int
	}
	returnStmt struct{ values exprList }
	breakStmt  struct{}
)

func (breakStmt) exec(*Machine) (jump, error) { return flowBreak, nil }

func (s *callStmt) exec(m *Machine) (jump, error) {
	_, err := s.call.eval(m)
	return flowNext, err
}

func (s *returnStmt) exec(m *Machine) (jump, error) {
	list := &s.values
	if len(list.exprs) == 0 && list.rest != nil {
		return flowReturn, list.rest.evalAll(m)
	}
	if len(list.exprs) == 1 && list.rest == nil {
		v, err := list.exprs[0].eval(m)
		m.ret = append(m.ret[:0], v)
		return flowReturn, err
	}
	base := m.top
	err := list.push(m)
	if err == nil {
		m.ret = append(m.ret[:0], m.stack[base:m.top]...)
		m.top = base
	}
	return flowReturn, err
}

func (s *localStmt) exec(m *Machine) (jump, error) {
	if len(s.locals) == 1 && len(s.values.exprs) == 1 && s.values.rest == nil {
		v, err := s.values.exprs[0].eval(m)
		m.declare(s.locals[0], v)
		return flowNext, err
	}
	base := m.top
	if err := s.values.push(m); err != nil {
		return flowNext, err
	}
	for i, l := range s.locals {
		m.declare(l, m.pushed(base, i))
	}
	m.top = base
	return flowNext, nil
}

// pushed is the i-th value on the stack from base on, nil behind the last.
func (m *Machine) pushed(base, i int) Value { return nth(m.stack[base:m.top], i) }

func (s *recursiveStmt) exec(m *Machine) (jump, error) {
	m.declare(s.local, Value{})
	fn, err := s.fn.eval(m)
	*m.local(s.local) = fn
	return flowNext, err
}

// exec evaluates the tables and keys of the targets, then the values, and then
// assigns from right to left, as Lua 5.1 does.
func (s *assignStmt) exec(m *Machine) (jump, error) {
	base := m.top
	for _, t := range s.targets {
		if err := m.pushTarget(t); err != nil {
			return flowNext, err
		}
	}
	values := m.top
	if err := s.values.push(m); err != nil {
		return flowNext, err
	}
	at := values
	for i := len(s.targets) - 1; i >= 0; i-- {
		if _, ok := s.targets[i].(*indexExpr); ok {
			at -= 2
		}
		if err := s.assign(m, s.targets[i], at, m.pushed(values, i)); err != nil {
			return flowNext, err
		}
	}
	m.top = base
	return flowNext, nil
}

// pushTarget puts the table and the key of an assignment on the stack.
func (m *Machine) pushTarget(target expr) error {
	t, ok := target.(*indexExpr)
	if !ok {
		return nil
	}
	list := exprList{exprs: []expr{t.object, t.key}}
	return list.push(m)
}

// assign stores v; the table and key of an index are at a place of the stack.
func (s *assignStmt) assign(m *Machine, target expr, at int, v Value) error {
	switch t := target.(type) {
	case *localExpr:
		*m.local(t.l) = v
		return nil
	case *upvalueExpr:
		*m.frame.up[t.i] = v
		return nil
	case *indexExpr:
		return m.setIndex(m.stack[at], m.stack[at+1], v, t.object, t.line)
	}
	return m.throwAt(s.line, "Attempt to modify a readonly table")
}

func (s *ifStmt) exec(m *Machine) (jump, error) {
	for _, c := range s.clauses {
		v, err := c.condition.eval(m)
		if err != nil {
			return flowNext, err
		}
		if v.truthy() {
			return execBlock(m, c.body)
		}
	}
	return flowNext, nil
}

func (s *loopStmt) exec(m *Machine) (jump, error) {
	for {
		if err := m.Step(1); err != nil {
			return flowNext, err
		}
		if !s.repeat {
			if v, err := s.condition.eval(m); err != nil || !v.truthy() {
				return flowNext, err
			}
		}
		if flow, err := execBlock(m, s.body); flow != flowNext || err != nil {
			return afterLoop(flow), err
		}
		if s.repeat {
			if v, err := s.condition.eval(m); err != nil || v.truthy() {
				return flowNext, err
			}
		}
	}
}

// afterLoop is where to go when the body of a loop did not end normally.
func afterLoop(flow jump) jump {
	if flow == flowBreak {
		return flowNext
	}
	return flow
}

func (s *countStmt) exec(m *Machine) (jump, error) {
	first, err := s.number(m, s.first, "initial value")
	if err != nil {
		return flowNext, err
	}
	limit, err := s.number(m, s.limit, "limit")
	if err != nil {
		return flowNext, err
	}
	step, err := s.number(m, s.step, "step")
	if err != nil {
		return flowNext, err
	}
	for i := first; step > 0 && i <= limit || step <= 0 && i >= limit; i += step {
		if err := m.Step(1); err != nil {
			return flowNext, err
		}
		m.declare(s.local, Num(i))
		if flow, err := execBlock(m, s.body); flow != flowNext || err != nil {
			return afterLoop(flow), err
		}
	}
	return flowNext, nil
}

func (s *countStmt) number(m *Machine, e expr, what string) (float64, error) {
	v, err := e.eval(m)
	if err != nil {
		return 0, err
	}
	n, ok, err := m.NumberOf(&v)
	if ok || err != nil {
		return n, err
	}
	return 0, m.throwAt(s.line, "'for' %s must be a number", what)
}

// exec calls an iterator until it returns nil.
func (s *eachStmt) exec(m *Machine) (jump, error) {
	base := m.top
	defer func() { m.top = base }()
	if err := s.values.push(m); err != nil {
		return flowNext, err
	}
	iterator, state, control := m.pushed(base, 0), m.pushed(base, 1), m.pushed(base, 2)
	m.top = base
	for {
		if err := s.advance(m, &iterator, state, control); err != nil {
			return flowNext, err
		}
		if len(m.ret) == 0 || m.ret[0].Kind == KindNil {
			return flowNext, nil
		}
		control = m.ret[0]
		for i, l := range s.locals {
			m.declare(l, nth(m.ret, i))
		}
		if flow, err := execBlock(m, s.body); flow != flowNext || err != nil {
			return afterLoop(flow), err
		}
	}
}

// advance calls the iterator once.
func (s *eachStmt) advance(m *Machine, iterator *Value, state, control Value) error {
	if err := m.Step(2); err != nil {
		return err
	}
	m.frame.line, m.method = s.line, false
	base := m.top
	if err := m.pushAll([]Value{state, control}); err != nil {
		return err
	}
	switch fn, err := m.callable(iterator, base); {
	case err != nil:
		return err
	case fn == nil:
		return m.typeError(s.line, "call", "", iterator)
	default:
		return m.call(fn, base)
	}
}
