package lua

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"redlock-proxy/internal/fault"
)

// The syntax tree of the parser is turned once, when a script is loaded, into
// one of our own in which every name is resolved. Running it then needs no
// look-ups, and the parser's tree is dropped.

// proto is a function as written. The parameters come first in slots.
type proto struct {
	params   []*variable
	vararg   bool
	body     []stmt
	slots    int // locals at once
	boxes    int // locals that functions inside capture
	captures []capture
	line     int
	nodes    int // statements and expressions of a whole script; 0 for a function inside
}

// variable is a local variable. One that a function inside captures lives in a
// box of its own, which outlives the call; box is then its number, else -1.
type variable struct {
	name      string
	slot, box int
}

// capture is where a closure finds a variable of a function around it: in a
// local of the one directly around, or in what that one has captured itself.
type capture struct {
	local   *variable
	upvalue int
}

// maxDepth bounds how deep the parts of a script are nested in each other, so
// that running it needs little stack. The parser itself does not recurse.
const maxDepth = 64

// maxLocals is Lua's own limit for one function.
const maxLocals = 200

// SyntaxError is an error that Lua reports when it compiles a script, in its words.
type SyntaxError struct {
	line int
	text string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("user_script:%d: %s", e.line, e.text) }

// compiler compiles one function.
type compiler struct {
	*compilation
	parent *compiler
	proto  *proto
	scope  []*variable // visible now, the innermost last
	names  []string    // of captures
	loops  int
}

// compilation is shared by the compilers of a script's functions. It keeps the first error.
// After an error, expressions and blocks compile to placeholders, and the tree is dropped.
type compilation struct {
	globals *Table
	depth   int
	nodes   int
	err     error
}

func (c *compilation) fail(err error) { c.err = cmp.Or(c.err, err) }

// deeper is called for each part inside a part; undo with shallower.
// It reports whether the compilation continues.
func (c *compiler) deeper() bool {
	c.nodes++
	if c.depth++; c.depth > maxDepth {
		c.fail(fault.New(fault.Limit, fmt.Sprintf("is nested more than %d deep", maxDepth)))
	}
	return c.err == nil
}

func (c *compiler) shallower() { c.depth-- }

// block compiles statements with a scope of their own.
func (c *compiler) block(stmts []ast.Stmt) []stmt {
	defer c.leave(len(c.scope))
	return c.open(stmts)
}

// leave ends a scope that began with n visible locals.
func (c *compiler) leave(n int) { c.scope = c.scope[:n] }

// open compiles statements whose locals stay visible.
func (c *compiler) open(stmts []ast.Stmt) []stmt {
	defer c.shallower()
	if !c.deeper() {
		return nil
	}
	c.nodes += len(stmts)
	block := make([]stmt, len(stmts))
	for i, s := range stmts {
		block[i] = c.stmt(s)
	}
	return block
}

// locals brings locals into scope.
func (c *compiler) locals(names ...string) []*variable {
	if len(c.scope)+len(names) > maxLocals {
		c.fail(fault.New(fault.Limit, fmt.Sprintf("has more than %d local variables in one function", maxLocals)))
	}
	all := make([]*variable, len(names))
	for i, name := range names {
		all[i] = &variable{name: name, slot: len(c.scope) + i, box: -1}
	}
	c.scope = append(c.scope, all...)
	c.proto.slots = max(c.proto.slots, len(c.scope))
	return all
}

func (c *compiler) find(name string) *variable {
	for i := len(c.scope) - 1; i >= 0; i-- {
		if c.scope[i].name == name {
			return c.scope[i]
		}
	}
	return nil
}

// visible says that name is a local here or in a function around.
func (c *compiler) visible(name string) bool {
	return c.find(name) != nil || c.parent != nil && c.parent.visible(name)
}

// capture finds a name in the functions around this one, and has it captured.
func (c *compiler) capture(name string) (int, bool) {
	// What is visible around a function does not change while it is compiled.
	if i := slices.Index(c.names, name); i >= 0 {
		return i, true
	}
	if c.parent == nil {
		return 0, false
	}
	var found capture
	if l := c.parent.find(name); l != nil {
		if l.box < 0 {
			l.box = c.parent.proto.boxes
			c.parent.proto.boxes++
		}
		found.local = l
	} else if i, ok := c.parent.capture(name); ok {
		found.upvalue = i
	} else {
		return 0, false
	}
	c.names = append(c.names, name)
	c.proto.captures = append(c.proto.captures, found)
	return len(c.names) - 1, true
}

// name compiles the use of a name.
func (c *compiler) name(name string, line int) expr {
	if l := c.find(name); l != nil {
		return &localExpr{l}
	}
	if i, ok := c.capture(name); ok {
		return &upvalueExpr{name, i}
	}
	switch name {
	case "KEYS":
		return keysExpr{}
	case "ARGV":
		return argvExpr{}
	case "_G":
		return &globalsExpr{c.globals}
	}
	switch v := c.globals.Field(name); v.Kind {
	case KindNil:
		return &missingExpr{name, line}
	case KindOutside:
		return &outsideExpr{string(v.Str)}
	default:
		return &constExpr{v}
	}
}

// function compiles a function inside this one.
func (c *compiler) function(f *ast.FunctionExpr, self bool) *funcExpr {
	inner := &compiler{compilation: c.compilation, parent: c}
	inner.proto = &proto{vararg: f.ParList.HasVargs, line: f.Line()}
	names := f.ParList.Names
	if self {
		names = append([]string{"self"}, names...)
	}
	inner.proto.params = inner.locals(names...)
	inner.proto.body = inner.block(f.Stmts)
	return &funcExpr{inner.proto}
}
