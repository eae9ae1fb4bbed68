package lua

import (
	"errors"
	"math"
)

// ErrNotSymbolic ends a symbolic run that would have to know more.
var ErrNotSymbolic = errors.New("script: behavior depends on the arguments")

// maxSymbolicSteps are far from every bound of a real run.
const maxSymbolicSteps = 256

// maxSymbolicInput is the highest index that a script may read.
const maxSymbolicInput = 64

// Input is KEYS[N] or, if Arg, ARGV[N]. The zero value is none.
type Input struct {
	Arg bool
	N   int
}

// Sort is what is known of a Symbol.
type Sort uint8

const (
	SortKnown   Sort = iota // it is Value
	SortInput               // a string: the key or argument Input
	SortNumber              // the number that this spells
	SortUnknown             // a string of which nothing is known
	SortReply               // a table: a status, or an error
	sortKeys                // KEYS
	sortArgv                // ARGV
)

// Symbol is a value in a symbolic run.
type Symbol struct {
	Sort  Sort
	Value Value
	Input Input
}

// Known makes a symbol of a value.
func Known(v Value) Symbol { return Symbol{Value: v} }

// truthy is what a condition makes of v.
func (v *Symbol) truthy() bool { return v.Sort != SortKnown || v.Value.truthy() }

// TypeName is what Lua's type returns.
func (v *Symbol) TypeName() string {
	switch v.Sort {
	case SortKnown:
		return v.Value.typeName()
	case SortInput, SortUnknown:
		return "string"
	case SortNumber:
		return "number"
	}
	return "table"
}

// IsKnown says that v is known, and of a kind.
func (v *Symbol) IsKnown(kind Kind) bool { return v.Sort == SortKnown && v.Value.Kind == kind }

// Symbolic is a run that knows of KEYS and ARGV only which of them a value is, so
// what it finds out is so for all of them. It is no run of the [Machine] with one
// more kind of value: whatever builtin or operator forgot about that kind would let
// a lock script do what it was not seen to do. It knows the few things that the
// scripts of lock libraries consist of, no loops and no functions, and ends with
// [ErrNotSymbolic] at everything else.
type Symbolic struct {
	// Call does what a builtin does.
	Call func(fn *Func, args []Symbol) (Symbol, error)

	Keys, Args int   // how many of each the script has read, at least
	Compared   Input // what the unknown string was compared with

	locals map[*variable]Symbol
	steps  int
}

// Run returns what the script returns: a value other than a table, a reply or an
// input. An error is one of Call's, [ErrNotSymbolic], or [ErrUnknown] if it
// returns the unknown string.
func (r *Symbolic) Run(script *Func) (Symbol, error) {
	r.locals = map[*variable]Symbol{}
	v, _, err := r.block(script.proto.body)
	switch {
	case err != nil:
		return v, err
	case v.Sort == SortUnknown:
		return v, ErrUnknown
	case v.Sort == SortInput || v.Sort == SortReply:
		return v, nil
	case v.Sort == SortKnown && v.Value.Kind <= KindString:
		return v, nil
	}
	return v, ErrNotSymbolic
}

// step counts a part of the script.
func (r *Symbolic) step() error {
	if r.steps++; r.steps > maxSymbolicSteps {
		return ErrNotSymbolic
	}
	return nil
}

// block runs statements until one returns a value.
func (r *Symbolic) block(block []stmt) (v Symbol, returned bool, err error) {
	for _, s := range block {
		if v, returned, err = r.exec(s); returned || err != nil {
			break
		}
	}
	return v, returned, err
}

func (r *Symbolic) exec(s stmt) (v Symbol, returned bool, err error) {
	if err := r.step(); err != nil {
		return v, false, err
	}
	switch s := s.(type) {
	case *localStmt:
		values, err := r.list(&s.values)
		for i, l := range s.locals {
			r.locals[l] = nth(values, i)
		}
		return v, false, err
	case *assignStmt:
		return v, false, r.assign(s)
	case *callStmt:
		_, err := r.eval(s.call)
		return v, false, err
	case *doStmt:
		return r.block(s.body)
	case *ifStmt:
		return r.branch(s)
	case *returnStmt:
		values, err := r.list(&s.values)
		return nth(values, 0), true, err
	}
	return v, false, ErrNotSymbolic
}

// nth is a value in a list, nil behind the last.
func nth(values []Symbol, i int) Symbol {
	if i < len(values) {
		return values[i]
	}
	return Symbol{}
}

func (r *Symbolic) assign(s *assignStmt) error {
	local, ok := s.targets[0].(*localExpr)
	if !ok || len(s.targets) > 1 {
		return ErrNotSymbolic
	}
	values, err := r.list(&s.values)
	r.locals[local.l] = nth(values, 0)
	return err
}

func (r *Symbolic) branch(s *ifStmt) (v Symbol, returned bool, err error) {
	for i := range s.clauses {
		c := &s.clauses[i]
		if c.condition == nil {
			return r.block(c.body)
		}
		is, err := r.eval(c.condition)
		if err != nil {
			return v, false, err
		}
		if is.truthy() {
			return r.block(c.body)
		}
	}
	return v, false, nil
}

// list evaluates expressions. A call at the end has one value, as all functions
// that are called here.
func (r *Symbolic) list(l *exprList) ([]Symbol, error) {
	exprs := l.exprs
	if l.rest != nil {
		call, ok := l.rest.(*callExpr)
		if !ok {
			return nil, ErrNotSymbolic
		}
		exprs = append(exprs[:len(exprs):len(exprs)], call)
	}
	values := make([]Symbol, len(exprs))
	for i, e := range exprs {
		var err error
		if values[i], err = r.eval(e); err != nil {
			return nil, err
		}
	}
	return values, nil
}

func (r *Symbolic) eval(e expr) (Symbol, error) {
	if err := r.step(); err != nil {
		return Symbol{}, err
	}
	switch e := e.(type) {
	case *constExpr:
		return Known(e.v), nil
	case *localExpr:
		if v, ok := r.locals[e.l]; ok {
			return v, nil
		}
	case keysExpr:
		return Symbol{Sort: sortKeys}, nil
	case argvExpr:
		return Symbol{Sort: sortArgv}, nil
	case *indexExpr:
		return r.index(e)
	case *logicExpr:
		v, err := r.eval(e.left)
		if err != nil || v.truthy() == e.or {
			return v, err
		}
		return r.eval(e.right)
	case *notExpr:
		v, err := r.eval(e.of)
		return Known(Bool(!v.truthy())), err
	case *equalExpr:
		equal, err := r.equal(e)
		return Known(Bool(equal != e.negate)), err
	case *negateExpr:
		v, err := r.eval(e.of)
		if err == nil && v.IsKnown(KindNumber) {
			return Known(Num(-v.Value.Num)), nil
		}
	case *tableExpr:
		return r.reply(e)
	case *callExpr:
		return r.callExpr(e)
	}
	return Symbol{}, ErrNotSymbolic
}

// index is KEYS[n] or ARGV[n]. That it is there is for the caller to see to.
func (r *Symbolic) index(e *indexExpr) (Symbol, error) {
	object, err := r.eval(e.object)
	if err != nil {
		return object, err
	}
	key, err := r.eval(e.key)
	if err != nil {
		return key, err
	}
	if !key.IsKnown(KindNumber) || key.Value.Num != math.Trunc(key.Value.Num) || key.Value.Num < 1 || key.Value.Num > maxSymbolicInput {
		return key, ErrNotSymbolic
	}
	n := int(key.Value.Num)
	switch object.Sort {
	case sortKeys:
		r.Keys = max(r.Keys, n)
	case sortArgv:
		r.Args = max(r.Args, n)
	default:
		return key, ErrNotSymbolic
	}
	return Symbol{Sort: SortInput, Input: Input{object.Sort == sortArgv, n}}, nil
}

// equal is the == operator. What the unknown value is compared with is the token,
// and a second one is for the real runs. Two different inputs may be equal or not.
func (r *Symbolic) equal(e *equalExpr) (bool, error) {
	a, err := r.eval(e.left)
	if err != nil {
		return false, err
	}
	b, err := r.eval(e.right)
	if err != nil {
		return false, err
	}
	if a.Sort == SortInput && b.Sort == SortUnknown {
		a, b = b, a
	}
	switch {
	case a.Sort == SortKnown && b.Sort == SortKnown:
		return rawEqual(&a.Value, &b.Value), nil
	case a.TypeName() != b.TypeName():
		return false, nil
	case a.Sort == SortInput && b.Sort == SortInput && a.Input == b.Input, a.Sort == SortUnknown && b.Sort == SortUnknown:
		return true, nil
	case a.Sort == SortUnknown && b.Sort == SortInput && (r.Compared.N == 0 || r.Compared == b.Input):
		r.Compared = b.Input
		return false, nil
	}
	return false, ErrNotSymbolic
}

// reply is {err = "…"} or {ok = "…"}.
func (r *Symbolic) reply(e *tableExpr) (Symbol, error) {
	if len(e.keys) != 1 || e.keys[0] == nil || e.rest != nil {
		return Symbol{}, ErrNotSymbolic
	}
	key, err := r.eval(e.keys[0])
	if err != nil {
		return key, err
	}
	text, err := r.eval(e.values[0])
	if err != nil {
		return text, err
	}
	if !text.IsKnown(KindString) || !key.IsKnown(KindString) || string(key.Value.Str) != "err" && string(key.Value.Str) != "ok" {
		return text, ErrNotSymbolic
	}
	return Symbol{Sort: SortReply}, nil
}

func (r *Symbolic) callExpr(e *callExpr) (Symbol, error) {
	fn, err := r.eval(e.fn)
	if err != nil {
		return fn, err
	}
	args, err := r.list(&e.args)
	if err == nil && (e.method.Kind != KindNil || !fn.IsKnown(KindFunction)) {
		err = ErrNotSymbolic
	}
	if err != nil {
		return Symbol{}, err
	}
	return r.Call(fn.Value.Func, args)
}
