package lua

import (
	"bytes"
	"math"
	"slices"
)

type (
	// logicExpr is "and" or "or".
	logicExpr struct {
		left, right expr
		or          bool
	}
	notExpr struct{ of expr }
	// equalExpr is == or, negated, ~=.
	equalExpr struct {
		left, right expr
		negate      bool
		line        int
	}
	// lessExpr is < or, orEqual, <=. With swap it is > or >=, which Lua turns
	// around after evaluating from left to right.
	lessExpr struct {
		left, right   expr
		orEqual, swap bool
		line          int
	}
	arithExpr struct {
		left, right expr
		op          byte // + - * / % ^
		line        int
	}
	negateExpr struct {
		of   expr
		line int
	}
	lengthExpr struct {
		of   expr
		line int
	}
	concatExpr struct {
		parts []expr
		line  int
	}
)

// both evaluates two operands and counts a step.
func (m *Machine) both(left, right expr) (a, b Value, err error) {
	if a, err = left.eval(m); err != nil {
		return a, b, err
	}
	if b, err = right.eval(m); err != nil {
		return a, b, err
	}
	return a, b, m.Step(1)
}

func (e *logicExpr) eval(m *Machine) (Value, error) {
	if err := m.Step(1); err != nil {
		return Value{}, err
	}
	v, err := e.left.eval(m)
	if err != nil || v.truthy() == e.or {
		return v, err
	}
	return e.right.eval(m)
}

func (e *notExpr) eval(m *Machine) (Value, error) {
	v, err := e.of.eval(m)
	return Bool(!v.truthy()), err
}

func (e *equalExpr) eval(m *Machine) (Value, error) {
	a, b, err := m.both(e.left, e.right)
	if err != nil {
		return a, err
	}
	equal, err := m.equal(&a, &b)
	if !equal && a.Kind == KindTable && b.Kind == KindTable {
		equal, _, err = m.comparison(a, b, "__eq", e.line)
	}
	return Bool(equal != e.negate), err
}

func (e *lessExpr) eval(m *Machine) (Value, error) {
	a, b, err := m.both(e.left, e.right)
	if err != nil {
		return a, err
	}
	if e.swap {
		a, b = b, a
	}
	return m.less(a, b, e.orEqual, e.line)
}

// less is the < or <= operator.
func (m *Machine) less(a, b Value, orEqual bool, line int) (Value, error) {
	switch {
	case a.Kind == KindNumber && b.Kind == KindNumber:
		return Bool(a.Num < b.Num || orEqual && a.Num == b.Num), nil
	case a.Kind == KindString && b.Kind == KindString:
		if err := m.Step(min(len(a.Str), len(b.Str)) / bytesAStep); err != nil {
			return a, err
		}
		order := bytes.Compare(a.Str, b.Str)
		return Bool(order < 0 || orEqual && order == 0), nil
	case a.Unknown() || b.Unknown():
		return a, m.Needs(&a, &b)
	}
	if less, handled, err := m.lessByMeta(a, b, orEqual, line); handled {
		return Bool(less), err
	}
	if a.typeName() == b.typeName() {
		return a, m.throwAt(line, "attempt to compare two %s values", a.typeName())
	}
	return a, m.throwAt(line, "attempt to compare %s with %s", a.typeName(), b.typeName())
}

func (e *arithExpr) eval(m *Machine) (Value, error) {
	a, b, err := m.both(e.left, e.right)
	if err != nil {
		return a, err
	}
	x, okX := a.Number()
	y, okY := b.Number()
	if okX && okY {
		return Num(portableNaN(arith(e.op, x, y), x, y)), nil
	}
	switch h := eitherMetamethod(&a, &b, arithEvents[e.op]); {
	case h.Kind != KindNil:
		return m.callMeta(h, e.line, a, b)
	case a.Unknown() || b.Unknown():
		return a, m.Needs(&a, &b)
	case !okX:
		return a, m.typeError(e.line, "perform arithmetic on", nameOf(e.left), &a)
	}
	return b, m.typeError(e.line, "perform arithmetic on", nameOf(e.right), &b)
}

var arithEvents = map[byte]string{'+': "__add", '-': "__sub", '*': "__mul", '/': "__div", '%': "__mod", '^': "__pow"}

func arith(op byte, x, y float64) float64 {
	switch op {
	case '+':
		return x + y
	case '-':
		return x - y
	case '*':
		return x * y
	case '/':
		return x / y
	case '%':
		return x - float64(math.Floor(x/y)*y) // the conversion prevents a fused multiply-add, which rounds otherwise
	}
	return pow(x, y)
}

func (e *negateExpr) eval(m *Machine) (Value, error) {
	v, err := e.of.eval(m)
	if err != nil {
		return v, err
	}
	if x, ok := v.Number(); ok {
		return Num(-x), nil
	}
	if h := v.metamethod("__unm"); h.Kind != KindNil {
		return m.callMeta(h, e.line, v, v)
	}
	return v, m.typeError(e.line, "perform arithmetic on", nameOf(e.of), &v)
}

func (e *lengthExpr) eval(m *Machine) (Value, error) {
	v, err := e.of.eval(m)
	if err != nil {
		return v, err
	}
	switch v.Kind {
	case KindString:
		return Num(float64(len(v.Str))), nil
	case KindTable:
		return Num(float64(v.Table.length())), m.Step(1)
	}
	return v, m.typeError(e.line, "get length of", nameOf(e.of), &v)
}

// eval evaluates all parts, then joins them; as in Lua from the right, which
// shows in the error for a part that is no text.
func (e *concatExpr) eval(m *Machine) (Value, error) {
	base := m.top
	list := exprList{exprs: e.parts}
	if err := list.push(m); err != nil {
		return Value{}, err
	}
	parts := m.stack[base:m.top]
	if m.top = base; slices.ContainsFunc(parts, hasConcat) {
		return e.joinByMeta(m, parts)
	}
	return e.join(m, parts, e.parts)
}

// join concatenates the values of some expressions.
func (e *concatExpr) join(m *Machine, parts []Value, of []expr) (Value, error) {
	total := 0
	for i := range parts {
		if parts[i].Unknown() {
			return Value{}, m.Needs(&parts[i])
		}
	}
	for i := len(parts) - 1; i >= 0; i-- {
		text, ok := parts[i].Text()
		if !ok {
			if i == len(parts)-1 && !joins(&parts[i-1]) {
				i--
			}
			return Value{}, m.typeError(e.line, "concatenate", nameOf(of[i]), &parts[i])
		}
		parts[i] = Str(text)
		total += len(text)
	}
	if err := m.Make(total); err != nil {
		return Value{}, err
	}
	joined := make([]byte, 0, total)
	for i := range parts {
		joined = append(joined, parts[i].Str...)
	}
	return Str(joined), nil
}

func joins(v *Value) bool { return v.Kind == KindString || v.Kind == KindNumber }

// Make counts the memory and the work of making a string of n bytes.
func (m *Machine) Make(n int) error {
	if err := m.Step(1 + n/bytesAStep); err != nil {
		return err
	}
	return m.Charge(n)
}
