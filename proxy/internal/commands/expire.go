package commands

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// expireBy is EXPIRE and its like: key time [NX|XX|GT|LT].
func expireBy(u keyspace.Unit, command string) fill {
	return func(e *Env, c *Command, args [][]byte) (errText string) {
		ttl, flags, errText := u.ParseExpire(args, command, e.Wall)
		if errText != "" {
			return errText
		}
		if err := e.tooLong(ttl); err != nil {
			return c.plan.fail(err)
		}
		if flags != 0 {
			return e.onModel(c, args)
		}
		s := c.one(args[1], perCase(answerZero, answerOne, answerOne, answerOne))
		leaf := expireIn(ttl)
		s.Other, s.Wrong = leaf, leaf
		return ""
	}
}

// expireIn is the leaf that gives a key ttl milliseconds; a time that is over
// deletes it, as in Redis.
func expireIn(ttl int64) redlock.Leaf {
	if ttl <= 0 {
		return redlock.Leaf{Effect: redlock.Delete}
	}
	return redlock.Leaf{Effect: redlock.Expire, TTL: ttl}
}

// getEx is GETEX key [EX s | PX ms | EXAT t | PXAT t | PERSIST].
func (e *Env) getEx(c *Command, args [][]byte) (errText string) {
	var x keyspace.Expiry
	if !x.ParseGetEx(args[2:]) {
		return keyspace.SyntaxError
	}
	if x.Kept {
		c.Kind = KindExtend
		return e.onModel(c, args)
	}
	s := c.one(args[1], perCase(answerNull, answerValue, answerValue, answerWrongType))
	if x.Unit != keyspace.NoUnit {
		ttl, err := e.lifetime(&x, "getex")
		if err != nil { // Redis looks at the key first
			c.fault, c.answers = err, perCase(answerNull, answerFault, answerFault, answerWrongType)
			return ""
		}
		c.Kind, s.Other = KindExtend, expireIn(ttl)
	}
	return ""
}
