package scriptkeys

import (
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// Conditions rule out more branches than guards do, but only for [Script.FindCommand]. They leave
// the rest of the analysis untouched, so they cannot change the keys by which a call is routed.

// condition is a test that holds, or fails, on the way to a command.
type condition struct {
	test  formula
	holds bool
	outer *condition
}

// formula computes an expression for one call. The result is a string, a float64, a bool, luaNil,
// a truth, a longString, or nil if it is unknown.
type formula func(*call) any

type luaNil struct{}

// truth is a value of which only its truth is known.
type truth bool

// longString is a string of more than bytesAStep bytes, of which only the length is known. A formula can
// use an argument thousands of times, so it must not copy, compare or parse a long one.
type longString int

func stringValue[S string | []byte](s S) any {
	if len(s) > bytesAStep {
		return longString(len(s))
	}
	return string(s)
}

// stepsANumber is the cost of tonumber. Some short numbers take microseconds to parse.
const stepsANumber = 32

func truthOf(v any) (isTrue, known bool) {
	return v != false && v != luaNil{} && v != truth(false), v != nil
}

// excludes reports whether the call cannot meet a condition or an outer one.
func (c *call) excludes(when *condition) bool {
	for ; when != nil && c.steps <= maxSteps; when = when.outer {
		if isTrue, known := truthOf(c.compute(when.test)); known && isTrue != when.holds {
			return true
		}
	}
	return false
}

// compute accepts nil. It counts its steps, because variables can make a formula exponentially large.
func (c *call) compute(f formula) any {
	if c.steps++; f == nil || c.steps > maxSteps {
		return nil
	}
	return f(c)
}

func constant(v any) formula { return func(*call) any { return v } }

// formulaOf returns nil for an expression whose value does not follow from the arguments.
func (a *analyzer) formulaOf(expr ast.Expr) formula {
	if a.formulas == maxSteps {
		return nil
	}
	a.formulas++
	switch e := expr.(type) {
	case *ast.NilExpr:
		return constant(luaNil{})
	case *ast.FalseExpr:
		return constant(false)
	case *ast.TrueExpr:
		return constant(true)
	case *ast.StringExpr:
		return constant(stringValue(e.Value))
	case *ast.NumberExpr:
		return constant(toNumber(stringValue(e.Value)))
	case *ast.IdentExpr:
		if local := a.lookupQuietly(e.Value); local != nil && local.formula != nil {
			cell := local.formula
			return func(c *call) any { return c.compute(*cell) }
		}
	case *ast.UnaryNotOpExpr:
		return a.operation("not", e.Expr, nil)
	case *ast.LogicalOpExpr:
		return a.operation(e.Operator, e.Lhs, e.Rhs)
	case *ast.RelationalOpExpr:
		return a.operation(e.Operator, e.Lhs, e.Rhs)
	case *ast.UnaryLenOpExpr:
		switch name, _ := a.peek(e.Expr).(global); {
		case a.modified[name]:
		case name == "KEYS":
			return func(c *call) any { return float64(len(c.keys)) }
		case name == "ARGV":
			return func(c *call) any { return float64(len(c.argv)) }
		}
	case *ast.FuncCallExpr:
		if a.peek(e.Func) == global("tonumber") && len(e.Args) == 1 {
			return a.operation("tonumber", e.Args[0], nil)
		}
	}
	return argumentFormula(single(a.peek(expr)))
}

func argumentFormula(p part) formula {
	if p.source != fromKeys && p.source != fromArgv {
		return nil
	}
	return func(c *call) any {
		if arg, ok := c.argument(p); ok {
			return stringValue(arg)
		}
		return luaNil{}
	}
}

// peek is eval without side effects, for a variable or an element of KEYS or ARGV.
func (a *analyzer) peek(expr ast.Expr) value {
	switch e := expr.(type) {
	case *ast.IdentExpr:
		if local := a.lookupQuietly(e.Value); local != nil {
			return local.value
		}
		return global(e.Value)
	case *ast.AttrGetExpr:
		name, _ := a.peek(e.Object).(global)
		if number, ok := e.Key.(*ast.NumberExpr); ok && (name == "KEYS" || name == "ARGV") {
			if index, err := strconv.Atoi(number.Value); err == nil {
				return a.index(name, index)
			}
		}
	}
	return nil
}

// lookupQuietly is lookup, but does not count against the steps of the analysis.
func (a *analyzer) lookupQuietly(name string) *variable {
	defer func(steps int) { a.steps = steps }(a.steps)
	return a.lookup(name)
}

// operation returns the formula of an operator. rhs is nil if it has one operand.
func (a *analyzer) operation(operator string, lhs, rhs ast.Expr) formula {
	left, right := a.formulaOf(lhs), a.formulaOf(rhs)
	if left == nil && right == nil {
		return nil
	}
	return func(c *call) any {
		if operator == "tonumber" {
			c.steps += stepsANumber
		}
		return apply(operator, c.compute(left), c.compute(right))
	}
}

func apply(operator string, left, right any) any {
	switch operator {
	case "and", "or":
		return logical(operator == "or", left, right)
	case "tonumber":
		return toNumber(left)
	case "not":
		if isTrue, known := truthOf(left); known {
			return !isTrue
		}
	case "==", "~=":
		if _, long := left.(longString); long && left == right {
			return nil // only their lengths are equal
		}
		if isExact(left) && isExact(right) {
			return (left == right) == (operator == "==")
		}
	case "<", ">=":
		return less(left, right, operator == "<")
	case ">", "<=":
		return less(right, left, operator == ">")
	}
	return nil
}

func isExact(v any) bool { return v != nil && v != truth(false) && v != truth(true) }

// logical computes "or" if the decisive truth is true, and otherwise "and".
func logical(decisive bool, left, right any) any {
	if isTrue, known := truthOf(left); known && isTrue == decisive {
		return left
	} else if known {
		return right
	}
	if isTrue, known := truthOf(right); known && isTrue == decisive {
		return truth(decisive)
	}
	return nil
}

func less(left, right any, want bool) any {
	x, isNumber := left.(float64)
	if y, ok := right.(float64); ok && isNumber {
		return (x < y) == want
	}
	return nil
}

func toNumber(v any) any {
	switch v := v.(type) {
	case float64, luaNil:
		return v
	case string:
		if n, err := strconv.ParseFloat(v, 64); err == nil {
			return n
		} else if v == "" {
			return luaNil{}
		}
	}
	return nil
}
