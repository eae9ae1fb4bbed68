package lua

import (
	"cmp"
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
	err    error // the first error; nothing is evaluated after it
}

// Run returns what the script returns: a value other than a table, a reply or an
// input. An error is one of Call's, [ErrNotSymbolic], or [ErrUnknown] if it
// returns the unknown string.
func (r *Symbolic) Run(script *Func) (Symbol, error) {
	r.locals, r.err = map[*variable]Symbol{}, nil
	v, _ := r.block(script.proto.body)
	switch {
	case r.err != nil:
		return v, r.err
	case v.Sort == SortUnknown:
		return v, ErrUnknown
	case v.Sort == SortInput || v.Sort == SortReply, v.Sort == SortKnown && v.Value.Kind <= KindString:
		return v, nil
	}
	return v, ErrNotSymbolic
}

// giveUp ends the run with ErrNotSymbolic, unless it has already failed.
func (r *Symbolic) giveUp() Symbol {
	r.err = cmp.Or(r.err, ErrNotSymbolic)
	return Symbol{}
}

// step counts a step and reports whether the run continues.
func (r *Symbolic) step() bool {
	if r.steps++; r.steps > maxSymbolicSteps {
		r.giveUp()
	}
	return r.err == nil
}

// block runs statements until one returns a value.
func (r *Symbolic) block(block []stmt) (v Symbol, returned bool) {
	for _, s := range block {
		if v, returned = r.exec(s); returned || r.err != nil {
			break
		}
	}
	return v, returned
}

func (r *Symbolic) exec(s stmt) (v Symbol, returned bool) {
	if !r.step() {
		return v, false
	}
	switch s := s.(type) {
	case *localStmt:
		values := r.list(&s.values)
		for i, l := range s.locals {
			r.locals[l] = nth(values, i)
		}
	case *assignStmt:
		r.assign(s)
	case *callStmt:
		r.eval(s.call)
	case *ifStmt:
		return r.branch(s)
	case *returnStmt:
		return nth(r.list(&s.values), 0), true
	default:
		r.giveUp()
	}
	return v, false
}

func (r *Symbolic) assign(s *assignStmt) {
	if local, ok := s.targets[0].(*localExpr); ok && len(s.targets) == 1 {
		r.locals[local.l] = nth(r.list(&s.values), 0)
	} else {
		r.giveUp()
	}
}

func (r *Symbolic) branch(s *ifStmt) (v Symbol, returned bool) {
	for _, c := range s.clauses {
		is := r.eval(c.condition)
		if is.truthy() {
			return r.block(c.body)
		}
	}
	return v, false
}

// list evaluates expressions. A call at the end has one value, as all functions
// that are called here.
func (r *Symbolic) list(l *exprList) []Symbol {
	exprs := l.exprs
	if l.rest != nil {
		exprs = append(exprs[:len(exprs):len(exprs)], l.rest)
	}
	values := make([]Symbol, len(exprs))
	for i, e := range exprs {
		values[i] = r.eval(e)
	}
	return values
}

func (r *Symbolic) eval(e expr) Symbol {
	if !r.step() {
		return Symbol{}
	}
	switch e := e.(type) {
	case *constExpr:
		return Known(e.v)
	case *localExpr:
		if v, ok := r.locals[e.l]; ok {
			return v
		}
	case keysExpr:
		return Symbol{Sort: sortKeys}
	case argvExpr:
		return Symbol{Sort: sortArgv}
	case *indexExpr:
		return r.index(e)
	case *logicExpr:
		v := r.eval(e.left)
		if v.truthy() == e.or {
			return v
		}
		return r.eval(e.right)
	case *notExpr:
		v := r.eval(e.of)
		return Known(Bool(!v.truthy()))
	case *equalExpr:
		return Known(Bool(r.equal(e) != e.negate))
	case *negateExpr:
		v := r.eval(e.of)
		if v.IsKnown(KindNumber) {
			return Known(Num(-v.Value.Num))
		}
		r.err = ErrNotSymbolic // replaces the operand's error
	case *tableExpr:
		return r.reply(e)
	case *callExpr:
		return r.callExpr(e)
	}
	return r.giveUp()
}

// index is KEYS[n] or ARGV[n]. That it is there is for the caller to see to.
func (r *Symbolic) index(e *indexExpr) Symbol {
	object := r.eval(e.object)
	key := r.eval(e.key)
	if !key.IsKnown(KindNumber) || key.Value.Num != math.Trunc(key.Value.Num) || key.Value.Num < 1 || key.Value.Num > maxSymbolicInput {
		return r.giveUp()
	}
	n := int(key.Value.Num)
	switch object.Sort {
	case sortKeys:
		r.Keys = max(r.Keys, n)
	case sortArgv:
		r.Args = max(r.Args, n)
	default:
		return r.giveUp()
	}
	return Symbol{Sort: SortInput, Input: Input{object.Sort == sortArgv, n}}
}

// equal is the == operator. What the unknown value is compared with is the token,
// and a second one is for the real runs. Two different inputs may be equal or not.
func (r *Symbolic) equal(e *equalExpr) bool {
	a := r.eval(e.left)
	b := r.eval(e.right)
	if a.Sort == SortInput && b.Sort == SortUnknown {
		a, b = b, a
	}
	switch {
	case a.Sort == SortKnown && b.Sort == SortKnown:
		return rawEqual(&a.Value, &b.Value)
	case a.TypeName() != b.TypeName():
		return false
	case a.Sort == SortInput && b.Sort == SortInput && a.Input == b.Input, a.Sort == SortUnknown && b.Sort == SortUnknown:
		return true
	case a.Sort == SortUnknown && b.Sort == SortInput && (r.Compared.N == 0 || r.Compared == b.Input):
		r.Compared = b.Input
		return false
	}
	r.giveUp()
	return false
}

// reply is {err = "…"} or {ok = "…"}.
func (r *Symbolic) reply(e *tableExpr) Symbol {
	if len(e.keys) != 1 || e.keys[0] == nil || e.rest != nil {
		return r.giveUp()
	}
	key := r.eval(e.keys[0])
	text := r.eval(e.values[0])
	if !text.IsKnown(KindString) || !key.IsKnown(KindString) || string(key.Value.Str) != "err" && string(key.Value.Str) != "ok" {
		return r.giveUp()
	}
	return Symbol{Sort: SortReply}
}

func (r *Symbolic) callExpr(e *callExpr) (v Symbol) {
	fn, args := r.eval(e.fn), r.list(&e.args)
	if r.err != nil || e.method.Kind != KindNil || !fn.IsKnown(KindFunction) {
		return r.giveUp()
	}
	if v, r.err = r.Call(fn.Value.Func, args); r.err != nil {
		return Symbol{}
	}
	return v
}
