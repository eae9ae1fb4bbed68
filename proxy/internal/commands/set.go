package commands

import (
	"bytes"

	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// parseSet reads SET key value with options in any order and case, or one of the
// commands that are short for a SET with options.
func parseSet(command string, args [][]byte) (o keyspace.SetOptions, ok bool) {
	o.Value, ok = args[2], true
	switch command {
	case "setnx":
		o.When = keyspace.IfAbsent
	case "getset":
		o.Get = true
	case "setex":
		o.Unit, o.Arg, o.Value = keyspace.Seconds, args[2], args[3]
	case "psetex":
		o.Unit, o.Arg, o.Value = keyspace.Millis, args[2], args[3]
	default:
		ok = o.Parse(args[3:])
	}
	return o, ok
}

// setAs is SET and its short forms.
func setAs(command string) fill {
	return func(e *Env, c *Command, args [][]byte) (errText string) {
		o, ok := parseSet(command, args)
		if !ok {
			return keyspace.SyntaxError
		}
		c.Kind = kindOfSet(&o)
		if o.When == keyspace.IfDigest || o.When == keyspace.IfNotDigest {
			return e.onModel(c, args)
		}
		errText = e.store(c, args[1], &o, command)
		if command == "setnx" {
			c.answers = perCase(answerOne, answerZero, answerZero, answerZero)
		}
		return errText
	}
}

// store fills c with the table of a SET.
//
// An absolute time in the past does what it does in Redis, without the detour
// of a key that nobody can see: the reply is that of a SET that wrote, and
// nothing lives.
func (e *Env) store(c *Command, key []byte, o *keyspace.SetOptions, command string) (errText string) {
	ttl := e.DefaultTTL
	if o.Unit != keyspace.NoUnit {
		var err *fault.Error
		if ttl, err = e.lifetime(&o.Expiry, command); err != nil {
			return c.plan.fail(err)
		}
	}
	s := c.one(key, answersOfSet(o))
	if o.When == keyspace.IfEqual || o.When == keyspace.IfNotEqual {
		s.Token, s.HasToken = o.Operand, true
	}
	if writes(o, redlock.CaseAbsent) && ttl > 0 {
		s.Absent = redlock.Leaf{Effect: redlock.Set, Value: o.Value, TTL: ttl}
	}
	over := redlock.Leaf{Effect: redlock.Set, Value: o.Value, TTL: ttl}
	switch {
	case ttl <= 0:
		over = redlock.Leaf{Effect: redlock.Delete}
	case o.Kept:
		over.TTL = redlock.KeepTTL
	}
	for _, c := range [...]redlock.Case{redlock.CaseMine, redlock.CaseOther, redlock.CaseWrong} {
		if writes(o, c) {
			*s.Leaf(c) = over
		}
	}
	c.DefaultTTL = o.Unit == keyspace.NoUnit && (!o.Kept || s.Absent.Effect == redlock.Set)
	return ""
}

// writes reports whether the SET writes in a case. The case Mine exists only
// if there is an operand to compare with. A SET that compares digests runs on the model.
func writes(o *keyspace.SetOptions, c redlock.Case) bool {
	switch o.When {
	case keyspace.IfAbsent:
		return c == redlock.CaseAbsent
	case keyspace.IfEqual:
		return c == redlock.CaseMine
	case keyspace.IfNotEqual:
		return c == redlock.CaseAbsent || c == redlock.CaseOther
	case keyspace.IfExists:
		return c == redlock.CaseOther || c == redlock.CaseWrong && !o.Get
	}
	return c == redlock.CaseAbsent || c == redlock.CaseOther || c == redlock.CaseWrong && !o.Get
}

// answersOfSet tells whether the SET wrote or, with GET, what was there.
func answersOfSet(o *keyspace.SetOptions) answers {
	if o.Get {
		return perCase(answerNull, answerValue, answerValue, answerWrongType)
	}
	var r answers
	for c := range r {
		if writes(o, redlock.Case(c)) {
			r[c] = answerOK
		}
	}
	if o.Compares() {
		r[redlock.CaseWrong] = answerWrongType
	}
	return r
}

// kindOfSet is what a SET is for. With the value that it expects it is how Spring
// and StackExchange.Redis extend a lock.
func kindOfSet(o *keyspace.SetOptions) Kind {
	switch {
	case o.When == keyspace.IfAbsent:
		return KindAcquire
	case o.When == keyspace.IfEqual && bytes.Equal(o.Operand, o.Value):
		return KindExtend
	}
	return KindSet
}
