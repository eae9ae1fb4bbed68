package scriptkeys

import (
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/gopher-lua/ast"
)

// value is a template, an int, a guard, one of the types below, or nil if it is unknown.
type value any

// global is a predefined name, such as "KEYS" or "redis.call".
type global string

// iterator is the result of pairs or ipairs.
type iterator struct{ table value }

// varargs is "...", of which only the name of a command is followed.
type varargs struct{ first value }

type function struct {
	code    *ast.FunctionExpr
	scope   *variable
	running bool
	escaped bool
}

func at(values []value, i int) value {
	if i < len(values) {
		return values[i]
	}
	return nil
}

func templateOf(v value) template {
	switch v := v.(type) {
	case template:
		return v
	case int:
		return template{{source: literal, text: strconv.Itoa(v)}}
	}
	return template{{source: unknown}}
}

// single returns the only part of a string, or an unknown part.
func single(v value) part {
	if t, _ := v.(template); len(t) == 1 {
		return t[0]
	}
	return part{}
}

func (a *analyzer) list(exprs []ast.Expr) []value {
	var values []value
	for i := 0; i < len(exprs) && (i == 0 || a.steps <= maxSteps); i++ {
		values = append(values, a.eval(exprs[i]))
	}
	return values
}

func (a *analyzer) eval(expr ast.Expr) value {
	if a.exhausted() {
		return nil
	}
	switch e := expr.(type) {
	case *ast.StringExpr:
		a.Literals = append(a.Literals, e.Value)
		return template{{source: literal, text: e.Value}}
	case *ast.NumberExpr:
		if n, err := strconv.ParseInt(e.Value, 10, 32); err == nil {
			return int(n)
		}
	case *ast.IdentExpr:
		if local := a.lookup(e.Value); local != nil {
			return local.value
		}
		return global(e.Value)
	case *ast.AttrGetExpr:
		return a.index(a.eval(e.Object), a.eval(e.Key))
	case *ast.StringConcatOpExpr:
		return concat(templateOf(a.eval(e.Lhs)), templateOf(a.eval(e.Rhs)))
	case *ast.RelationalOpExpr:
		return compare(e.Operator, single(a.eval(e.Lhs)), single(a.eval(e.Rhs)))
	case *ast.Comma3Expr:
		return varargs{a.rest}
	case *ast.FunctionExpr:
		return &function{code: e, scope: a.scope}
	case *ast.FuncCallExpr:
		a.escape(a.eval(e.Receiver))
		return a.call(a.eval(e.Func), a.arguments(e.Args))
	default:
		a.operands(expr)
	}
	return nil
}

// operands visits the operands of an expression whose result is unknown.
func (a *analyzer) operands(expr ast.Expr) {
	switch e := expr.(type) {
	case *ast.LogicalOpExpr:
		left := a.eval(e.Lhs)
		a.branch(func() { a.assume(left, a.formulaOf(e.Lhs), e.Operator == "and"); a.escape(left, a.eval(e.Rhs)) })
	case *ast.TableExpr:
		for _, field := range e.Fields {
			a.escape(a.eval(field.Key), a.eval(field.Value))
		}
	case *ast.ArithmeticOpExpr:
		a.eval(e.Lhs)
		a.eval(e.Rhs)
	case *ast.UnaryMinusOpExpr:
		a.eval(e.Expr)
	case *ast.UnaryNotOpExpr:
		a.eval(e.Expr)
	case *ast.UnaryLenOpExpr:
		a.eval(e.Expr)
	}
}

func concat(left, right template) value {
	varies := part{source: anyKey}
	if len(left)+len(right) > maxParts || slices.Contains(left, varies) && slices.Contains(right, varies) {
		return nil
	}
	return slices.Concat(left, right)
}

func compare(operator string, left, right part) value {
	if left.source == literal {
		left, right = right, left
	}
	testsEquality := operator == "==" || operator == "~="
	leftIsInput := left.source == fromKeys || left.source == fromArgv
	if testsEquality && leftIsInput && right.source == literal {
		return guard{left, right, operator == "=="}
	}
	return nil
}

func (a *analyzer) index(table, key value) value {
	a.countBytes(key)
	name, isGlobal := table.(global)
	index, constant := key.(int)
	switch field := single(key); {
	case !isGlobal || a.modified[name]:
	case name == "KEYS" && constant:
		return template{{source: fromKeys, index: index}}
	case name == "KEYS":
		return template{{source: anyKey}}
	case name == "ARGV" && constant:
		return template{{source: fromArgv, index: index}}
	case name == "ARGV":
	case field.source == literal && name != "_G" && !strings.Contains(string(name), "."):
		return name + "." + global(field.text)
	default:
		a.escape(name)
	}
	return nil
}

// escape accounts for values that the analysis loses track of.
func (a *analyzer) escape(values ...value) {
	for _, v := range values {
		switch v := v.(type) {
		case global:
			switch v {
			case "KEYS", "ARGV":
				a.modified[v] = true
			case "redis", "redis.call", "redis.pcall", "server", "server.call", "server.pcall", "_G", "load", "loadstring", "getfenv":
				a.complete = false
			}
		case *function:
			if a.complete = false; !v.escaped {
				v.escaped = !a.dryRun
				a.inline(v, nil)
			}
		}
	}
}
