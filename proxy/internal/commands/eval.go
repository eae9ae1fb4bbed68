package commands

import (
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

const (
	tooManyKeys  = "ERR Number of keys can't be greater than number of args"
	negativeKeys = "ERR Number of keys can't be negative"
)

// eval is EVAL and EVAL_RO script numkeys [key …] [arg …]. The script is known
// by its SHA1 from then on.
func (e *Env) eval(c *Command, args [][]byte) (errText string) {
	keys, rest, errText := scriptKeys(args)
	if errText != "" {
		return errText
	}
	s, err := e.Scripts.compile(args[1])
	if err != nil {
		return err.Error()
	}
	return c.script(s, keys, rest, readOnly(args[0]))
}

// evalSHA is EVALSHA and EVALSHA_RO sha1 numkeys [key …] [arg …].
func (e *Env) evalSHA(c *Command, args [][]byte) (errText string) {
	if len(args[1]) != descriptor.SHALength {
		return fault.NoScript
	}
	keys, rest, errText := scriptKeys(args)
	if errText != "" {
		return errText
	}
	s := e.Scripts.get(args[1])
	if s == nil {
		return fault.NoScript
	}
	return c.script(s, keys, rest, readOnly(args[0]))
}

// readOnly tells EVAL_RO and EVALSHA_RO from EVAL and EVALSHA.
func readOnly(name []byte) bool { return name[len(name)-3] == '_' }

// scriptKeys divides what follows the script, by the number of keys.
func scriptKeys(args [][]byte) (keys, rest [][]byte, errText string) {
	n, ok := keyspace.ParseInt(args[2])
	switch {
	case !ok:
		return nil, nil, keyspace.NotInteger
	case n > int64(len(args)-3):
		return nil, nil, tooManyKeys
	case n < 0:
		return nil, nil, negativeKeys
	}
	return args[3 : 3+n], args[3+n:], ""
}

// script fills c with one run of s.
func (c *Command) script(s *script, keys, args [][]byte, readOnly bool) (errText string) {
	if errText = s.plan(&c.plan, keys, args, c.DB, readOnly, c.env); errText != "" {
		return errText
	}
	if c.planned(); len(c.Swaps) > 0 {
		c.Kind = kindOf(&c.first[0])
	}
	return ""
}

// planned makes c what its plan asks for first.
func (c *Command) planned() {
	c.isScript, c.DB = true, c.plan.DB
	if c.plan.NoKey {
		return
	}
	c.first[0] = c.plan.Swap
	c.first[0].Alike = c.plan.alike()
	c.Swaps = c.first[:]
	c.DefaultTTL, c.MayLearn = c.plan.DefaultTTL, c.plan.MayLearn()
}

// kindOf is what a script is for, told from its table. One that has to learn
// first may be for anything; of several keys that is so in any mixed state, and
// the other two cases tell.
func kindOf(s *redlock.Swap) Kind {
	absent, mine, other := s.Absent.Effect, redlock.Keep, s.Other.Effect
	if s.HasToken {
		mine = s.Mine.Effect
	}
	several := len(s.And) > 0
	if several {
		other = redlock.Keep
	}
	for i := range s.And {
		absent = max(absent, s.And[i].Absent.Effect)
		mine = max(mine, s.And[i].Mine.Effect)
	}
	switch {
	case absent == redlock.Learn || mine == redlock.Learn || other == redlock.Learn:
		return KindScript
	case other == redlock.Set:
		return KindSet
	case other == redlock.Delete:
		return KindDelete
	case absent == redlock.Set && mine == redlock.Keep:
		return KindAcquire
	case absent == redlock.Set:
		return KindRenew
	case mine == redlock.Delete:
		return KindRelease
	case mine != redlock.Keep || other != redlock.Keep:
		return KindExtend
	case several:
		return KindScript // it may only look, or write where the keys differ
	}
	return KindRead
}

// ReplyRunsScript reports whether [Command.Reply] may run a script or a transaction for these
// outcomes. That can take milliseconds, or wait for [Env.Keys].
func (c *Command) ReplyRunsScript(outs []redlock.Outcome) bool {
	return c.isScript && (len(outs) == 0 || !c.plan.remembered(&outs[0]).known)
}
