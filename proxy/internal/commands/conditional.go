package commands

import (
	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// The conditional deletes of newer servers, whatever version the masters are:
// DELEX of Redis 8.4, DELIFEQ of Valkey 9.0. (SET … IFEQ is in set.go.)

// delex is DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest].
func (e *Env) delex(c *Command, args [][]byte) (errText string) {
	switch len(args) {
	case 2:
		return e.del(c, args)
	case 4:
	default:
		return catalog.WrongArity("delex")
	}
	var buf [len("ifdeq")]byte
	remove := redlock.Leaf{Effect: redlock.Delete}
	switch string(resp.Fold(buf[:], args[2])) {
	case "ifeq":
		s := c.compareAndDelete(args[1], args[3], perCase(answerZero, answerOne, answerZero, answerFault))
		s.Mine, c.Kind = remove, KindRelease
	case "ifne":
		s := c.compareAndDelete(args[1], args[3], perCase(answerZero, answerZero, answerOne, answerFault))
		s.Other = remove
	default: // a digest, or an invalid condition, which is an error only if the key exists
		return e.onModel(c, args)
	}
	c.fault = errDelexType
	return ""
}

// delIfEq is DELIFEQ key value.
func (e *Env) delIfEq(c *Command, args [][]byte) (errText string) {
	s := c.compareAndDelete(args[1], args[2], perCase(answerZero, answerOne, answerZero, answerWrongType))
	s.Mine.Effect = redlock.Delete
	return ""
}

// compareAndDelete makes c a swap that compares and does not write yet.
func (c *Command) compareAndDelete(key, value []byte, r answers) *redlock.Swap {
	s := c.one(key, r)
	s.Token, s.HasToken = value, true
	return s
}

var errDelexType = fault.Invalid(keyspace.DelexWrongType)
