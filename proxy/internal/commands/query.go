package commands

import (
	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// get is GET key.
func (e *Env) get(c *Command, args [][]byte) (errText string) {
	c.one(args[1], perCase(answerNull, answerValue, answerValue, answerWrongType))
	return ""
}

// mget is MGET key [key …].
func (e *Env) mget(c *Command, args [][]byte) (errText string) {
	values := perCase(answerNull, answerValue, answerValue, answerNull)
	return c.many(distinct(args[1:]), values, shapeArray, redlock.Leaf{})
}

// exists is EXISTS key [key …]; a key named twice counts twice.
func (e *Env) exists(c *Command, args [][]byte) (errText string) {
	counts := perCase(answerZero, answerOne, answerOne, answerOne)
	return c.many(args[1:], counts, shapeSum, redlock.Leaf{})
}

// typeOf is TYPE key. A quorum knows strings from other types, but not those
// from each other.
func (e *Env) typeOf(c *Command, args [][]byte) (errText string) {
	c.one(args[1], perCase(answerNone, answerString, answerString, answerFault))
	c.fault = errNotString
	return ""
}

// timeAs is TTL and its like.
func timeAs(u keyspace.Unit) fill {
	return func(_ *Env, c *Command, args [][]byte) (errText string) {
		c.one(args[1], perCase(answerMinusTwo, answerTTL, answerTTL, answerTTL)).Timed = true
		c.unit = u
		return ""
	}
}

var errNotString = fault.Invalid("ERR the key holds something that is not a string; run TYPE on a master")
