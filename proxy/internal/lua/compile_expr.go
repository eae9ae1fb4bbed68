package lua

import (
	"github.com/yuin/gopher-lua/ast"

	"redlock-proxy/internal/fault"
)

func (c *compiler) expr(e ast.Expr) expr {
	defer c.shallower()
	if !c.deeper() {
		return &constExpr{}
	}
	switch e := e.(type) {
	case *ast.NilExpr:
		return &constExpr{}
	case *ast.TrueExpr:
		return &constExpr{Bool(true)}
	case *ast.FalseExpr:
		return &constExpr{Bool(false)}
	case *ast.StringExpr:
		return &constExpr{Str([]byte(e.Value))}
	case *ast.NumberExpr:
		f, ok := parseNumber([]byte(e.Value))
		if !ok {
			c.fail(&SyntaxError{e.Line(), "malformed number near '" + e.Value + "'"})
		}
		return &constExpr{Num(f)}
	case *ast.IdentExpr:
		return c.name(e.Value, e.Line())
	case *ast.AttrGetExpr:
		return c.field(e)
	case *ast.FuncCallExpr:
		return c.call(e)
	case *ast.FunctionExpr:
		return c.function(e, false)
	case *ast.Comma3Expr:
		if !c.proto.vararg {
			c.fail(&SyntaxError{e.Line(), "cannot use '...' outside a vararg function near '...'"})
		}
		return varargExpr{}
	case *ast.TableExpr:
		return c.table(e)
	}
	return c.operator(e)
}

func (c *compiler) operator(e ast.Expr) expr {
	switch e := e.(type) {
	case *ast.LogicalOpExpr:
		return c.logic(e)
	case *ast.RelationalOpExpr:
		left, right := c.expr(e.Lhs), c.expr(e.Rhs)
		if e.Operator == "==" || e.Operator == "~=" {
			return &equalExpr{left, right, e.Operator == "~=", e.Line()}
		}
		orEqual, swap := len(e.Operator) == 2, e.Operator[0] == '>'
		return &lessExpr{left, right, orEqual, swap, e.Line()}
	case *ast.ArithmeticOpExpr:
		return &arithExpr{c.expr(e.Lhs), c.expr(e.Rhs), e.Operator[0], e.Line()}
	case *ast.StringConcatOpExpr:
		return c.concat(e)
	case *ast.UnaryNotOpExpr:
		return &notExpr{c.expr(e.Expr)}
	case *ast.UnaryMinusOpExpr:
		return &negateExpr{c.expr(e.Expr), e.Line()}
	case *ast.UnaryLenOpExpr:
		return &lengthExpr{c.expr(e.Expr), e.Line()}
	}
	c.fail(fault.New(fault.Unsupported, "has an unsupported expression"))
	return &constExpr{}
}

// logic leaves out a constant that decides nothing, as Lua does.
func (c *compiler) logic(e *ast.LogicalOpExpr) expr {
	left, right := c.expr(e.Lhs), c.expr(e.Rhs)
	or := e.Operator == "or"
	if k, ok := left.(*constExpr); ok && k.v.truthy() != or {
		return right
	}
	return &logicExpr{left, right, or}
}

// concat compiles a .. b .. c, which the parser nests to the right, as one.
func (c *compiler) concat(e *ast.StringConcatOpExpr) expr {
	compiled := &concatExpr{line: e.Line()}
	for {
		compiled.parts = append(compiled.parts, c.expr(e.Lhs))
		rest, ok := e.Rhs.(*ast.StringConcatOpExpr)
		if !ok {
			break
		}
		e = rest
	}
	compiled.parts = append(compiled.parts, c.expr(e.Rhs))
	return compiled
}

// list compiles expressions of which the last may have many values.
func (c *compiler) list(exprs []ast.Expr) (l exprList) {
	for i, e := range exprs {
		if i == len(exprs)-1 && manyValued(e) {
			l.rest, _ = c.expr(e).(multiExpr)
		} else {
			l.exprs = append(l.exprs, c.expr(e))
		}
	}
	return l
}

// manyValued says that e is a call or "..." that is not in parentheses.
func manyValued(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

func (c *compiler) call(e *ast.FuncCallExpr) *callExpr {
	compiled := &callExpr{line: e.Line()}
	fn := e.Func
	if e.Method != "" {
		fn, compiled.method = e.Receiver, Str([]byte(e.Method))
	}
	compiled.fn, compiled.args = c.expr(fn), c.list(e.Args)
	return compiled
}

// field compiles object.key. A field of a library is known at once.
func (c *compiler) field(e *ast.AttrGetExpr) expr {
	compiled := c.indexExpr(e)
	library, ok := compiled.object.(*constExpr)
	name, ok2 := compiled.key.(*constExpr)
	if !ok || !ok2 || library.v.Kind != KindTable || name.v.Kind != KindString {
		return compiled
	}
	switch v := library.v.Table.get(&name.v); v.Kind {
	case KindNil, KindNull: // whose errors name the field
		return compiled
	case KindOutside:
		return &outsideExpr{string(v.Str)}
	default:
		return &constExpr{v}
	}
}

func (c *compiler) indexExpr(e *ast.AttrGetExpr) *indexExpr {
	return &indexExpr{c.expr(e.Object), c.expr(e.Key), e.Line()}
}

func (c *compiler) table(e *ast.TableExpr) expr {
	compiled := &tableExpr{line: e.Line()}
	for i, f := range e.Fields {
		var key expr
		if f.Key != nil {
			key = c.expr(f.Key)
		}
		value := c.expr(f.Value)
		if i == len(e.Fields)-1 && key == nil && manyValued(f.Value) {
			compiled.rest, _ = value.(multiExpr)
			break
		}
		compiled.keys = append(compiled.keys, key)
		compiled.values = append(compiled.values, value)
	}
	return compiled
}
