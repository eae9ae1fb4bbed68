package scriptkeys

import (
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"redlock-proxy/internal/descriptor"
)

// arguments evaluates the arguments of a call. If the last may expand to several values,
// unknown values stand for the rest.
func (a *analyzer) arguments(exprs []ast.Expr) []value {
	values := a.list(exprs)
	if len(exprs) == 0 {
		return nil
	}
	switch values[len(values)-1].(type) {
	case nil, varargs:
		switch exprs[len(exprs)-1].(type) {
		case *ast.FuncCallExpr, *ast.Comma3Expr:
			values = append(values, nil, nil, nil)
		}
	}
	return values
}

func (a *analyzer) call(callee value, args []value) value {
	if f, ok := callee.(*function); ok {
		return a.inline(f, args)
	}
	a.countBytes(args...)
	switch name, _ := callee.(global); name {
	case "redis.call", "server.call":
		a.command(args, a.inPcall)
	case "redis.pcall", "server.pcall":
		a.command(args, true)
	case "pcall":
		outer := a.inPcall
		a.inPcall = true
		a.escape(a.call(at(args, 0), args[min(1, len(args)):]))
		a.inPcall = outer
	case "pairs", "ipairs":
		a.read(args)
		return iterator{at(args, 0)}
	case "string.format":
		return format(args)
	case "unpack", "type", "table.concat", "table.getn", "cjson.encode":
		a.read(args)
	default:
		a.escape(callee)
		a.escape(args...)
	}
	return nil
}

// read is escape for the arguments of a function that does not modify them.
func (a *analyzer) read(args []value) {
	for _, arg := range args {
		if name, _ := arg.(global); name != "KEYS" && name != "ARGV" {
			a.escape(arg)
		}
	}
}

// format evaluates string.format if its only verb is %s.
func format(args []value) value {
	layout := single(at(args, 0))
	pieces := strings.SplitN(layout.text, "%s", maxParts)
	if layout.source != literal || strings.Count(layout.text, "%") != len(pieces)-1 || 2*len(pieces) > maxParts {
		return nil
	}
	result := template{{source: literal, text: pieces[0]}}
	for i, piece := range pieces[1:] {
		result = append(templateOf(concat(result, templateOf(at(args, i+1)))), part{source: literal, text: piece})
	}
	return result
}

func (a *analyzer) inline(f *function, args []value) value {
	if f.running {
		a.complete = false
		return nil
	}
	outer, rest, names := a.returned, a.rest, f.code.ParList.Names
	f.running, a.returned, a.rest = true, nil, first(at(args, len(names)))
	defer func() { f.running, a.returned, a.rest = false, outer, rest }()
	a.escape(args[min(len(names), len(args)):]...)
	a.branch(func() {
		a.scope = f.scope
		for i, name := range names {
			a.declare(name, at(args, i))
		}
		a.statements(f.code.Stmts)
	})
	if len(a.returned) == 1 {
		return a.returned[0]
	}
	a.escape(a.returned...)
	return nil
}

// first returns the first value of "...", or any other value itself.
func first(v value) value {
	if rest, ok := v.(varargs); ok {
		return rest.first
	}
	return v
}

// command records the name and the keys of a redis.call.
func (a *analyzer) command(args []value, caught bool) {
	if a.dryRun || len(args) == 0 {
		return
	}
	a.recordName(args, caught)
	if name := single(args[0]); name.source == fromArgv && len(a.named) < maxParts {
		a.named = append(a.named, name)
		return
	}
	words, templates := make([][]byte, len(args)), map[string]template{}
	for i, arg := range args {
		t, word := templateOf(arg), Unknown+strconv.Itoa(i)
		if p := single(t); p.source == literal {
			word = p.text
		}
		words[i], templates[word] = []byte(word), t
	}
	d := descriptor.Named(words[0])
	a.lists = a.lists || d.Does(descriptor.Lists)
	a.selects = a.selects || d.Does(descriptor.OtherDatabase)
	keys, fixed := a.keysOf(words)
	a.complete = a.complete && fixed
	for _, key := range keys {
		a.record(templates[string(key)])
	}
}

// keepsOperands reports whether [Script.EachCommand] shows the arguments of a command. Keeping them for
// every command would fill the list of commands much sooner.
func keepsOperands(name part) bool {
	d := descriptor.Named([]byte(name.text))
	return name.source == fromArgv || d.Does(descriptor.Lists) || d.In("list") && d.Does(descriptor.Writes)
}

func (a *analyzer) recordName(args []value, caught bool) {
	name := single(first(args[0]))
	if name.source != literal && name.source != fromArgv {
		return
	}
	name.text = strings.ToLower(name.text[:min(len(name.text), maxWord)])
	guards, when := a.guards, a.when
	var operands [2]template
	if keepsOperands(name) {
		operands = [2]template{templateOf(at(args, 1)), templateOf(at(args, 2))}
	}
	if len(a.commands) >= maxUses { // from here on, each name takes at most two more entries
		guards, when, operands = nil, nil, [2]template{}
	}
	covers := func(c command) bool {
		if c.name != name || c.caught != caught {
			return false
		}
		reached := (len(c.guards) == 0 || slices.Equal(c.guards, guards)) && (c.when == nil || c.when == when)
		return reached && slices.Equal(c.operands[0], operands[0]) && slices.Equal(c.operands[1], operands[1])
	}
	if !slices.ContainsFunc(a.commands, covers) {
		a.commands = append(a.commands, command{name, guards, when, caught, operands})
	}
}

func (a *analyzer) record(key template) {
	covers := func(u use) bool {
		return slices.Equal(u.key, key) && (len(u.guards) == 0 || slices.Equal(u.guards, a.guards))
	}
	switch {
	case len(a.uses) == maxUses, slices.Equal(key, templateOf(nil)):
		a.complete = false
	case !slices.ContainsFunc(a.uses, covers):
		a.uses = append(a.uses, use{key, a.guards})
	}
}
