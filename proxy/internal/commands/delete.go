package commands

import (
	"strconv"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
)

const maxKeys = descriptor.MaxKeys

// del is DEL and UNLINK key [key …].
func (e *Env) del(c *Command, args [][]byte) (errText string) {
	r := perCase(answerZero, answerOne, answerOne, answerOne)
	remove := redlock.Leaf{Effect: redlock.Delete}
	return c.many(distinct(args[1:]), r, shapeSum, remove)
}

// getDel is GETDEL key.
func (e *Env) getDel(c *Command, args [][]byte) (errText string) {
	s := c.one(args[1], perCase(answerNull, answerValue, answerValue, answerWrongType))
	s.Other.Effect = redlock.Delete
	return ""
}

// TooMany is the error for a command that names more keys than one may.
func TooMany(keys [][]byte) (errText string) {
	if len(keys) <= maxKeys {
		return ""
	}
	return "ERR this proxy takes at most " + strconv.Itoa(maxKeys) + " keys in one command"
}

// many makes c one swap per key, with the leaf for keys that exist.
func (c *Command) many(keys [][]byte, r answers, sh shape, existing redlock.Leaf) (errText string) {
	if errText = TooMany(keys); errText != "" {
		return c.plan.fail(fault.New(fault.Limit, errText))
	}
	c.one(keys[0], r)
	c.shape = sh
	if len(keys) > 1 {
		c.Swaps = make([]redlock.Swap, len(keys))
	}
	for i, key := range keys {
		c.Swaps[i] = redlock.Swap{Key: key, Other: existing, Wrong: existing, Shows: r[redlock.CaseOther] == answerValue}
	}
	return ""
}

// distinct drops keys that were named before: the second DEL of a key finds
// nothing, but independent swaps could both count it.
func distinct(keys [][]byte) [][]byte {
	if len(keys) == 1 || len(keys) > maxKeys {
		return keys
	}
	seen := make(map[string]bool, len(keys))
	var once [][]byte
	for _, key := range keys {
		if !seen[string(key)] {
			seen[string(key)] = true
			once = append(once, key)
		}
	}
	return once
}
