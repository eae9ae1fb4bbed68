package scriptkeys

import "github.com/yuin/gopher-lua/ast"

// analyzer is an abstract interpreter. It visits each branch once and each loop twice, and
// inlines calls of local functions.
type analyzer struct {
	Script
	keysOf KeysOf

	scope    *variable       // the innermost
	guards   []guard         // hold at the current statement
	when     *condition      // like guards
	rest     value           // the first of the current function's "..."
	assigned []*variable     // within the open branches
	modified map[global]bool // KEYS or ARGV may have changed
	returned []value         // by the current function
	dryRun   bool            // record no uses
	inPcall  bool            // an error does not end the script
	steps    int

	// countsBytes makes long literals cost steps. It is off up to MaxText, where a change to the
	// count could change a script's side.
	countsBytes bool
}

// variable is a local variable, linked to those declared before it.
type variable struct {
	name  string
	value value
	outer *variable
	// formula is nil for a parameter. Any assignment clears its target, also for earlier reads.
	formula *formula
}

func (a *analyzer) declare(name string, v value) {
	a.steps++
	a.scope = &variable{name: name, value: v, outer: a.scope}
}

func (a *analyzer) lookup(name string) *variable {
	v, depth := a.scope, 0
	for ; v != nil && v.name != name; depth++ {
		v = v.outer
	}
	a.steps += depth / 64
	return v
}

// exhausted counts a step, and reports whether the analysis must stop.
func (a *analyzer) exhausted() bool {
	a.steps++
	a.complete = a.complete && a.steps <= maxSteps
	return a.steps > maxSteps
}

// countBytes charges for the literals of a value that is about to be copied or searched.
func (a *analyzer) countBytes(values ...value) {
	if !a.countsBytes {
		return
	}
	for _, v := range values {
		t, _ := first(v).(template)
		for _, p := range t {
			a.steps += len(p.text) / bytesAStep
		}
	}
}

func (a *analyzer) block(stmts []ast.Stmt) {
	scope, guards, when := a.scope, a.guards, a.when
	a.statements(stmts)
	a.scope, a.guards, a.when = scope, guards, when
}

func (a *analyzer) statements(stmts []ast.Stmt) {
	for i := 0; i < len(stmts) && !a.exhausted(); i++ {
		a.statement(stmts[i])
	}
}

// branch analyzes code that may not run. Variables that it assigns become unknown.
func (a *analyzer) branch(body func()) {
	scope, guards, when, assigned := a.scope, a.guards, a.when, a.assigned
	a.assigned = nil
	body()
	for _, v := range a.assigned {
		a.escape(v.value)
		v.value = nil
	}
	a.scope, a.guards, a.when, a.assigned = scope, guards, when, assigned
}

// loop first finds the variables that change between iterations.
func (a *analyzer) loop(body func()) {
	dryRun := a.dryRun
	a.dryRun = true
	a.branch(body)
	if a.dryRun = dryRun; !dryRun {
		a.branch(body)
	}
}

func (a *analyzer) statement(stmt ast.Stmt) {
	switch s := stmt.(type) {
	case *ast.LocalAssignStmt:
		a.local(s)
	case *ast.AssignStmt:
		values := a.list(s.Rhs)
		for i, target := range s.Lhs {
			a.assign(target, at(values, i))
		}
	case *ast.FuncDefStmt:
		a.assign(s.Name.Func, a.eval(s.Func))
	case *ast.FuncCallStmt:
		a.eval(s.Expr)
	case *ast.DoBlockStmt:
		a.block(s.Stmts)
	case *ast.IfStmt:
		a.conditional(s)
	case *ast.WhileStmt:
		a.loop(func() { a.eval(s.Condition); a.statements(s.Stmts) })
	case *ast.RepeatStmt:
		a.loop(func() { a.statements(s.Stmts); a.eval(s.Condition) })
	case *ast.NumberForStmt:
		a.list([]ast.Expr{s.Init, s.Limit, s.Step})
		a.loop(func() { a.declare(s.Name, nil); a.statements(s.Stmts) })
	case *ast.GenericForStmt:
		a.iterate(s)
	case *ast.ReturnStmt:
		values := a.arguments(s.Exprs)
		if len(values) > 1 {
			a.escape(values...)
			values = nil
		}
		a.returned = append(a.returned, at(values, 0))
	case *ast.BreakStmt:
	default:
		a.complete = false
	}
}

func (a *analyzer) local(s *ast.LocalAssignStmt) {
	values := a.list(s.Exprs)
	formulas := make([]formula, len(s.Names))
	for i := range min(len(s.Names), len(s.Exprs)) {
		formulas[i] = a.formulaOf(s.Exprs[i])
	}
	for i, name := range s.Names {
		a.declare(name, at(values, i))
		a.scope.formula = &formulas[i]
	}
	if f, ok := at(values, 0).(*function); ok && len(s.Names) == 1 && s.Exprs[0] == ast.Expr(f.code) {
		f.scope = a.scope // it may call itself
	}
}

func (a *analyzer) assign(target ast.Expr, v value) {
	switch t := target.(type) {
	case *ast.IdentExpr:
		if local := a.lookup(t.Value); local != nil {
			a.escape(local.value) // another branch may keep it
			local.value, a.assigned = v, append(a.assigned, local)
			if local.formula != nil {
				*local.formula = nil
			}
			return
		}
		a.escape(global(t.Value))
	case *ast.AttrGetExpr:
		a.escape(a.eval(t.Object), a.eval(t.Key))
	}
	a.escape(v)
}

func (a *analyzer) conditional(s *ast.IfStmt) {
	condition, test := a.eval(s.Condition), a.formulaOf(s.Condition)
	a.branch(func() { a.assume(condition, test, true); a.statements(s.Then) })
	a.branch(func() { a.assume(condition, test, false); a.statements(s.Else) })
	if n := len(s.Then); n > 0 {
		if _, returns := s.Then[n-1].(*ast.ReturnStmt); returns {
			a.assume(condition, test, false)
		}
	}
}

// assume adds a guard and a condition until the end of the current block.
func (a *analyzer) assume(v value, test formula, holds bool) {
	if test != nil {
		a.when = &condition{test, holds, a.when}
	}
	if g, ok := v.(guard); ok && len(a.guards) < maxGuards {
		g.equal = g.equal == holds
		a.guards = append(a.guards[:len(a.guards):len(a.guards)], g)
	}
}

func (a *analyzer) iterate(s *ast.GenericForStmt) {
	values := a.list(s.Exprs)
	a.escape(values...)
	a.loop(func() {
		for i, name := range s.Names {
			a.declare(name, nil)
			if over, ok := values[0].(iterator); ok && i == 1 {
				a.scope.value = a.index(over.table, nil)
			}
		}
		a.statements(s.Stmts)
	})
}
