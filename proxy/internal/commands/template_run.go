package commands

import (
	"slices"

	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// The functions that a run for a template knows.
var (
	templateRedis = scriptGlobals.Field("redis").Table

	templateRedisCall   = templateRedis.Field("call").Func
	templateRedisPcall  = templateRedis.Field("pcall").Func
	templateErrorReply  = templateRedis.Field("error_reply").Func
	templateStatusReply = templateRedis.Field("status_reply").Func
	templateToNumber    = scriptGlobals.Field("tonumber").Func
	templateType        = scriptGlobals.Field("type").Func
)

// templateRun is a run that finds out what a script does to its only key.
type templateRun struct {
	lua.Symbolic
	t      *template
	assume redlock.Case

	// As in lockModel and modelKey.
	touched, needsString bool
	kind                 redlock.Kind
	value                lua.Symbol
	ttl                  int // as in templateLeaf
	wrote, timed         bool
}

func newTemplateRun(t *template, c redlock.Case, token lua.Input) *templateRun {
	r := &templateRun{t: t, assume: c}
	r.Call = r.builtin
	switch c {
	case redlock.CaseMine:
		r.kind, r.value = redlock.Text, lua.Symbol{Sort: lua.SortInput, Input: token}
	case redlock.CaseOther:
		r.kind, r.value = redlock.Text, lua.Symbol{Sort: lua.SortUnknown}
	case redlock.CaseWrong:
		r.kind = redlock.WrongType
	}
	return r
}

func (r *templateRun) builtin(fn *lua.Func, args []lua.Symbol) (lua.Symbol, error) {
	switch {
	case len(args) == 0:
		return lua.Symbol{}, lua.ErrNotSymbolic
	case fn == templateRedisCall:
		return r.command(args, true)
	case fn == templateRedisPcall:
		return r.command(args, false)
	case len(args) > 1:
		return lua.Symbol{}, lua.ErrNotSymbolic
	}
	switch arg := &args[0]; fn {
	case templateErrorReply, templateStatusReply:
		if arg.IsKnown(lua.KindString) {
			return lua.Symbol{Sort: lua.SortReply}, nil
		}
	case templateToNumber:
		return r.toNumber(arg)
	case templateType:
		return lua.Known(lua.Str([]byte(arg.TypeName()))), nil
	}
	return lua.Symbol{}, lua.ErrNotSymbolic
}

// toNumber makes a number of what a command returned, and of an expiry.
func (r *templateRun) toNumber(v *lua.Symbol) (lua.Symbol, error) {
	switch v.Sort {
	case lua.SortKnown:
		if n, ok := v.Value.Number(); ok {
			return lua.Known(lua.Num(n)), nil
		}
		return lua.Symbol{}, nil
	case lua.SortInput:
		_, err := r.expiry(v, keyspace.Millis) // nil if it is no number
		return lua.Symbol{Sort: lua.SortNumber, Input: v.Input}, err
	case lua.SortNumber:
		return *v, nil
	case lua.SortReply:
		return lua.Symbol{}, nil
	}
	return *v, lua.ErrNotSymbolic
}

// command runs a command of which no argument but an expiry can be wrong. The
// only error is that of a key with another type.
func (r *templateRun) command(args []lua.Symbol, raising bool) (lua.Symbol, error) {
	if !args[0].IsKnown(lua.KindString) {
		return args[0], lua.ErrNotSymbolic
	}
	var buf [len("pexpire")]byte
	name := string(resp.Fold(buf[:], args[0].Value.Str))
	if len(args) < 2 || !r.touch(&args[1], name == "get" && raising) {
		return args[0], lua.ErrNotSymbolic
	}
	switch {
	case name == "get" && len(args) == 2:
		return r.get(raising)
	case name == "exists" && len(args) == 2:
		return r.count(), nil
	case (name == "del" || name == "unlink") && len(args) == 2:
		deleted := r.count()
		r.remove()
		return deleted, nil
	case name == "expire" && len(args) == 3:
		return r.expire(&args[2], keyspace.Seconds)
	case name == "pexpire" && len(args) == 3:
		return r.expire(&args[2], keyspace.Millis)
	case name == "setnx" && len(args) == 3:
		stored := !r.exists()
		_, err := r.set(&args[2], nil, keyspace.NoUnit, stored)
		return oneIf(stored), err
	case name == "setex" && len(args) == 4:
		return r.set(&args[3], &args[2], keyspace.Seconds, true)
	case name == "psetex" && len(args) == 4:
		return r.set(&args[3], &args[2], keyspace.Millis, true)
	case name == "set" && len(args) >= 3:
		return r.setWithOptions(&args[2], args[3:])
	}
	return args[0], lua.ErrNotSymbolic
}

func oneIf(b bool) lua.Symbol {
	if b {
		return lua.Known(lua.Num(1))
	}
	return lua.Known(lua.Num(0))
}

// touch says that v is the one key of the script.
func (r *templateRun) touch(v *lua.Symbol, getThatRaises bool) bool {
	if v.Sort != lua.SortInput || r.t.key.N > 0 && r.t.key != v.Input {
		return false
	}
	r.needsString = r.needsString || !r.touched && getThatRaises
	r.t.key, r.touched = v.Input, true
	return true
}

func (r *templateRun) exists() bool { return r.kind != redlock.Absent }

// count is 1 if the key exists.
func (r *templateRun) count() lua.Symbol { return oneIf(r.exists()) }

func (r *templateRun) remove() {
	r.kind, r.value, r.wrote, r.timed = redlock.Absent, lua.Symbol{}, true, true
}

func (r *templateRun) get(raising bool) (lua.Symbol, error) {
	switch {
	case r.kind == redlock.Text:
		return r.value, nil
	case r.kind == redlock.Absent:
		return lua.Known(lua.Bool(false)), nil
	case raising:
		return lua.Symbol{}, lua.ErrThrown
	}
	return lua.Symbol{Sort: lua.SortReply}, nil
}

func (r *templateRun) expire(v *lua.Symbol, u keyspace.Unit) (lua.Symbol, error) {
	ttl, err := r.expiry(v, u)
	if err == nil && r.exists() {
		r.ttl, r.timed = ttl, true
	}
	return r.count(), err
}

// expiry adds an expiry to the template.
func (r *templateRun) expiry(v *lua.Symbol, u keyspace.Unit) (int, error) {
	x := templateTTL{unit: u}
	switch {
	case v.Sort == lua.SortInput || v.Sort == lua.SortNumber:
		x.of = v.Input
	case v.IsKnown(lua.KindNumber) || v.IsKnown(lua.KindString):
		text, _ := v.Value.Argument()
		n, ok := keyspace.ParseInt(text)
		if !ok || n < 1 || n >= endOfTemplateTTL {
			return 0, lua.ErrNotSymbolic
		}
		x.n = n
	default:
		return 0, lua.ErrNotSymbolic
	}
	if i := slices.Index(r.t.ttls, x); i >= 0 {
		return i, nil
	}
	if len(r.t.ttls) == maxTemplateTTLs {
		return 0, lua.ErrNotSymbolic
	}
	r.t.ttls = append(r.t.ttls, x)
	return len(r.t.ttls) - 1, nil
}

// setWithOptions is SET with NX, XX, EX and PX, each at most once.
func (r *templateRun) setWithOptions(value *lua.Symbol, options []lua.Symbol) (lua.Symbol, error) {
	write, u := true, keyspace.NoUnit
	var expiry *lua.Symbol
	conditions := 0
	for i := 0; i < len(options); i++ {
		if !options[i].IsKnown(lua.KindString) {
			return options[i], lua.ErrNotSymbolic
		}
		var buf [2]byte
		switch string(resp.Fold(buf[:], options[i].Value.Str)) {
		case "nx":
			write, conditions = !r.exists(), conditions+1
			continue
		case "xx":
			write, conditions = r.exists(), conditions+1
			continue
		case "ex":
			u = keyspace.Seconds
		case "px":
			u = keyspace.Millis
		default:
			return options[i], lua.ErrNotSymbolic
		}
		if i++; i == len(options) || expiry != nil {
			return *value, lua.ErrNotSymbolic
		}
		expiry = &options[i]
	}
	if conditions > 1 {
		return *value, lua.ErrNotSymbolic
	}
	return r.set(value, expiry, u, write)
}

// set is a SET of an input, whose condition is met if it says write. Without an
// expiry the unit is NoUnit.
func (r *templateRun) set(value, expiry *lua.Symbol, u keyspace.Unit, write bool) (lua.Symbol, error) {
	ttl := noTemplateTTL
	if u != keyspace.NoUnit {
		var err error
		if ttl, err = r.expiry(expiry, u); err != nil {
			return *value, err
		}
	}
	switch {
	case value.Sort != lua.SortInput:
		return *value, lua.ErrNotSymbolic
	case !write:
		return lua.Known(lua.Bool(false)), nil
	}
	r.kind, r.value, r.ttl, r.wrote, r.timed = redlock.Text, *value, ttl, true, true
	return lua.Symbol{Sort: lua.SortReply}, nil
}

// effect is what the run did to the key, as [modelKey.effect] tells it.
func (r *templateRun) effect() (leaf templateLeaf, err error) {
	if !r.exists() {
		if r.assume != redlock.CaseAbsent {
			leaf.effect = redlock.Delete
		}
		return leaf, nil
	}
	mine := r.assume == redlock.CaseMine
	switch {
	case mine && r.wrote && r.value.Input != r.t.token:
		return leaf, lua.ErrNotSymbolic // whether it is stored or renewed depends on what they are
	case r.wrote && !mine:
		leaf = templateLeaf{redlock.Set, r.value.Input, r.ttl}
	case r.timed:
		leaf = templateLeaf{effect: redlock.Expire, ttl: r.ttl}
	default:
		return leaf, nil
	}
	r.t.defaultTTL = r.t.defaultTTL || leaf.ttl == noTemplateTTL
	return leaf, nil
}
