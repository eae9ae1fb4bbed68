package lua

import (
	"github.com/yuin/gopher-lua/ast"

	"redlock-proxy/internal/fault"
)

func (c *compiler) stmt(s ast.Stmt) stmt {
	switch s := s.(type) {
	case *ast.LocalAssignStmt:
		return c.localStmt(s)
	case *ast.AssignStmt:
		return c.assignStmt(s.Lhs, s.Rhs, s.Line())
	case *ast.FuncCallStmt:
		return &callStmt{c.call(s.Expr.(*ast.FuncCallExpr))}
	case *ast.DoBlockStmt:
		return &ifStmt{[]ifClause{{&constExpr{Bool(true)}, c.block(s.Stmts)}}}
	case *ast.IfStmt:
		return c.ifStmt(s)
	case *ast.WhileStmt:
		return &loopStmt{condition: c.expr(s.Condition), body: c.loop(s.Stmts)}
	case *ast.RepeatStmt:
		return c.repeatStmt(s)
	case *ast.NumberForStmt:
		return c.countStmt(s)
	case *ast.GenericForStmt:
		return c.eachStmt(s)
	case *ast.FuncDefStmt:
		return c.funcStmt(s)
	case *ast.ReturnStmt:
		return &returnStmt{c.list(s.Exprs)}
	case *ast.BreakStmt:
		if c.loops == 0 {
			c.fail(&SyntaxError{s.Line(), "no loop to break near '<eof>'"})
		}
		return breakStmt{}
	case *ast.GotoStmt:
		// Lua 5.1, which Redis has, knows no goto.
		c.fail(&SyntaxError{s.Line(), "'=' expected near '" + s.Label + "'"})
	default:
		c.fail(&SyntaxError{s.Line(), "unexpected symbol near ':'"})
	}
	return nil
}

// loop compiles the body of a loop.
func (c *compiler) loop(stmts []ast.Stmt) []stmt {
	c.loops++
	defer func() { c.loops-- }()
	return c.block(stmts)
}

func (c *compiler) localStmt(s *ast.LocalAssignStmt) stmt {
	if len(s.Names) == 1 && len(s.Exprs) == 1 {
		if f, ok := s.Exprs[0].(*ast.FunctionExpr); ok {
			return c.localFunction(s.Names[0], f)
		}
	}
	values := c.list(s.Exprs)
	return &localStmt{c.locals(s.Names...), values}
}

// localFunction compiles "local function f" and "local f = function", for which
// the parser has one tree: in the first f is the function itself inside it, in
// the second what it was outside. They differ if there was one outside.
func (c *compiler) localFunction(name string, f *ast.FunctionExpr) stmt {
	outer := c.visible(name)
	locals := c.locals(name)
	fn := c.function(f, false)
	if outer && locals[0].box >= 0 {
		c.fail(fault.New(fault.Unsupported, "has a local function '"+name+"' that shadows and references an outer variable of the same name"))
	}
	return &recursiveStmt{locals[0], fn}
}

func (c *compiler) assignStmt(lhs, rhs []ast.Expr, line int) stmt {
	s := &assignStmt{line: line}
	for _, e := range lhs {
		s.targets = append(s.targets, c.target(e))
	}
	s.values = c.list(rhs)
	return s
}

// target compiles what is assigned to. A library is not folded into a constant
// here: assigning to its fields is an error when it happens.
func (c *compiler) target(e ast.Expr) expr {
	switch e := e.(type) {
	case *ast.IdentExpr:
		return c.name(e.Value, e.Line())
	case *ast.AttrGetExpr:
		return c.indexExpr(e)
	}
	c.fail(&SyntaxError{e.Line(), "unexpected symbol near '='"})
	return nil
}

// funcStmt compiles "function a.b.c()" and "function a.b:c()".
func (c *compiler) funcStmt(s *ast.FuncDefStmt) stmt {
	target := s.Name.Func
	method := s.Name.Method != ""
	if method {
		key := &ast.StringExpr{Value: s.Name.Method}
		target = &ast.AttrGetExpr{Object: s.Name.Receiver, Key: key}
		target.SetLine(s.Line())
	}
	compiled := c.target(target)
	fn := c.function(s.Func, method)
	return &assignStmt{[]expr{compiled}, exprList{exprs: []expr{fn}}, s.Line()}
}

// ifStmt compiles a chain of elseif, which the parser nests, as one statement.
func (c *compiler) ifStmt(s *ast.IfStmt) stmt {
	compiled := &ifStmt{}
	for {
		compiled.clauses = append(compiled.clauses, ifClause{c.expr(s.Condition), c.block(s.Then)})
		if len(s.Else) == 1 {
			if next, ok := s.Else[0].(*ast.IfStmt); ok {
				s = next
				continue
			}
		}
		if len(s.Else) > 0 {
			compiled.clauses = append(compiled.clauses, ifClause{&constExpr{Bool(true)}, c.block(s.Else)})
		}
		return compiled
	}
}

// repeatStmt: the condition sees the locals of the body.
func (c *compiler) repeatStmt(s *ast.RepeatStmt) stmt {
	defer c.leave(len(c.scope))
	c.loops++
	body := c.open(s.Stmts)
	c.loops--
	return &loopStmt{c.expr(s.Condition), body, true}
}

func (c *compiler) countStmt(s *ast.NumberForStmt) stmt {
	compiled := &countStmt{first: c.expr(s.Init), limit: c.expr(s.Limit), step: &constExpr{Num(1)}, line: s.Line()}
	if s.Step != nil {
		compiled.step = c.expr(s.Step)
	}
	defer c.leave(len(c.scope))
	compiled.local = c.locals(s.Name)[0]
	compiled.body = c.loop(s.Stmts)
	return compiled
}

func (c *compiler) eachStmt(s *ast.GenericForStmt) stmt {
	values := c.list(s.Exprs)
	defer c.leave(len(c.scope))
	locals := c.locals(s.Names...)
	return &eachStmt{locals, values, c.loop(s.Stmts), s.Line()}
}
