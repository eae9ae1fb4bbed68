package commands

import (
	"slices"

	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// template is the table of a script whose arguments decide nothing but what they
// are: one is the key, one the token, others are values and expiries. It is made
// once, from the text (see [templateOf]); a plan then needs no run of the script.
//
// Filled in, it is to the last field what the runs would have led to. Where that
// depends on an argument after all (an expiry that is none, or longer than
// allowed, a key that is reserved, an argument so long that it counts as work),
// it is not used, and the script is run: see [template.fill].
type template struct {
	keys, args int // how many of each the script reads, at least

	key     lua.Input
	token   lua.Input // none if the script compares with nothing
	ttls    []templateTTL
	leaves  [redlock.CaseWrong + 1]templateLeaf
	replies [redlock.CaseWrong + 1]plainReply

	defaultTTL bool
}

// templateLeaf is a leaf without the arguments of a call.
type templateLeaf struct {
	effect redlock.Effect
	value  lua.Input // of a Set
	ttl    int       // in template.ttls, or noTemplateTTL
}

// templateTTL is an expiry that a command is given: an argument or, if that is
// none, a number in the text. It has to be a valid one even if nothing is left of
// it in the table, for otherwise the command fails.
type templateTTL struct {
	of   lua.Input
	n    int64
	unit keyspace.Unit
}

const (
	// noTemplateTTL is that of a leaf which stores a value without an expiry.
	noTemplateTTL = -1
	// maxTemplateTTLs is more than any library gives.
	maxTemplateTTLs = 4
	// endOfTemplateTTL is above the expiries in a template, in their unit. Lua
	// writes a smaller integer as it was, so that tonumber does not matter, and
	// no clock overflows.
	endOfTemplateTTL = 1e14
)

// fill fills p, unless the arguments are such that the script has to be run.
// It then leaves p as it was.
func (t *template) fill(p *plan) bool {
	var ttls [maxTemplateTTLs]int64
	if !t.fits(p) {
		return false
	}
	for i := range t.ttls {
		ms, ok := t.ttls[i].millis(p)
		if !ok {
			return false
		}
		ttls[i] = ms
	}
	s := &p.Swap
	s.Key = p.input(t.key)
	if t.token.N > 0 {
		s.Token, s.HasToken = p.input(t.token), true
	}
	for c := range t.leaves {
		from, leaf := &t.leaves[c], s.Leaf(redlock.Case(c))
		leaf.Effect = from.effect
		switch {
		case from.effect != redlock.Set && from.effect != redlock.Expire:
			continue
		case from.effect == redlock.Set:
			leaf.Value = p.input(from.value)
		}
		if leaf.TTL = p.env.DefaultTTL; from.ttl != noTemplateTTL {
			leaf.TTL = ttls[from.ttl]
		}
	}
	p.replies, p.DefaultTTL = t.replies, t.defaultTTL
	return true
}

// fits says that a run of the script would touch its key without an objection,
// and do the same whatever the arguments hold. Comparing and passing them on is
// free if they are shorter than what counts as a step.
func (t *template) fits(p *plan) bool {
	if p.readOnly || p.env.inspectsCalls() || len(p.keys) < t.keys || len(p.args) < t.args {
		return false
	}
	return shorterThanAStep(p.keys[:t.keys]) && shorterThanAStep(p.args[:t.args]) && !p.env.reserves(p.input(t.key))
}

func shorterThanAStep(inputs [][]byte) bool {
	return !slices.ContainsFunc(inputs, func(b []byte) bool { return lua.StepsOf(len(b)) > 0 })
}

// input is what an input is in a call. There are enough of them, see fits.
func (p *plan) input(in lua.Input) []byte {
	if in.Arg {
		return p.args[in.N-1]
	}
	return p.keys[in.N-1]
}

// millis is the expiry in a call, and false if a run has to tell what comes of it.
func (t *templateTTL) millis(p *plan) (ms int64, ok bool) {
	ms = t.n
	if t.of.N > 0 {
		if ms, ok = keyspace.ParseInt(p.input(t.of)); !ok || ms < 1 || ms >= endOfTemplateTTL {
			return 0, false
		}
	}
	if t.unit.InSeconds() {
		ms *= 1000
	}
	return ms, p.env.MaxTTL <= 0 || ms <= p.env.MaxTTL
}

// templateOf makes the template of a script, nil if it has none. It takes the
// same steps as [plan.derive].
func templateOf(script *lua.Func) *template {
	t := &template{}
	absent, err := t.guess(script, redlock.CaseAbsent, lua.Input{})
	if err != nil || !absent.touched {
		return nil
	}
	other, err := t.guess(script, redlock.CaseOther, lua.Input{})
	if err != nil {
		return nil
	}
	if t.token = other.Compared; t.token.N > 0 {
		if _, err := t.guess(script, redlock.CaseMine, t.token); err != nil {
			return nil
		}
	}
	if !absent.needsString {
		if _, err := t.guess(script, redlock.CaseWrong, lua.Input{}); err != nil {
			return nil
		}
	}
	return t
}

// guess fills the leaf of a case by a run, as [plan.guess] does.
func (t *template) guess(script *lua.Func, c redlock.Case, token lua.Input) (*templateRun, error) {
	r := newTemplateRun(t, c, token)
	v, err := r.Run(script)
	t.keys, t.args = max(t.keys, r.Keys), max(t.args, r.Args)
	switch err {
	case lua.ErrUnknown:
		t.leaves[c].effect = redlock.Learn
		return r, nil
	case nil:
		if v.Sort == lua.SortKnown {
			t.replies[c] = plainReplyOf(&v.Value)
		}
	case lua.ErrThrown:
	default:
		return nil, err
	}
	t.leaves[c], err = r.effect()
	return r, err
}
