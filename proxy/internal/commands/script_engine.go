package commands

import (
	"slices"
	"strings"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/resp"
)

// typedCall is a command that only the register serves, and that a script reaches whatever its
// arguments are if its keys are absent. A plan then needs no run to choose the engine.
type typedCall struct {
	keys, args int // how many of each the script has read by then
	key        int // of the command, in KEYS
	err        *fault.Error
}

// typedCallOf returns the typedCall of a script, or nil. It takes the steps of the first run in
// [plan.derive].
func typedCallOf(script *lua.Func) (found *typedCall) {
	var r lua.Symbolic
	r.Call = func(fn *lua.Func, args []lua.Symbol) (lua.Symbol, error) {
		if fn != templateRedisCall || !isKnownCommandOnKey(args) {
			return lua.Symbol{}, lua.ErrNotSymbolic
		}
		var buf [maxName]byte
		switch name := string(resp.Fold(buf[:], args[0].Value.Str)); {
		case name == "get" && len(args) == 2:
			return lua.Known(lua.Bool(false)), nil
		case name == "exists" && len(args) == 2:
			return oneIf(false), nil
		case isTypedOnOneKey(args):
			found = &typedCall{r.Keys, r.Args, args[1].Input.N - 1, fault.New(fault.Unsupported, refusedText(notInScripts(strings.ToUpper(name))))}
		}
		return lua.Symbol{}, lua.ErrNotSymbolic
	}
	_, _ = r.Run(script) // it ends with an error at the call
	return found
}

// isKnownCommandOnKey reports whether the arguments of redis.call begin with a constant command name
// and an element of KEYS.
func isKnownCommandOnKey(args []lua.Symbol) bool {
	if len(args) < 2 || !args[0].IsKnown(lua.KindString) {
		return false
	}
	return args[1].Sort == lua.SortInput && !args[1].Input.Arg
}

// isTypedOnOneKey reports whether a call is valid, needs the register, and has no key but its
// first argument.
func isTypedOnOneKey(args []lua.Symbol) bool {
	name := args[0].Value.Str
	if !descriptor.Named(name).In("hash") || modelCommandOf(name).run != nil {
		return false // every command on hashes has one key
	}
	return !slices.ContainsFunc(args, func(v lua.Symbol) bool {
		return v.Sort != lua.SortInput && !v.IsKnown(lua.KindString) && !v.IsKnown(lua.KindNumber)
	})
}

// fill makes p what a run would have made it, unless that could end before the call.
func (c *typedCall) fill(p *plan) bool {
	if p.env.inspectsCalls() || len(p.keys) < c.keys || len(p.args) < c.args {
		return false
	}
	if keys := p.keys[:c.keys]; !shorterThanAStep(keys) || !shorterThanAStep(p.args[:c.args]) || slices.ContainsFunc(keys, p.env.reserves) {
		return false
	}
	p.typed = p.keys[c.key : c.key+1 : c.key+1]
	return true
}
