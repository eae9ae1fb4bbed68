package commands

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// Inspect fills c from a command that asks how a key is stored: MEMORY USAGE key
// [SAMPLES count], OBJECT ENCODING key or OBJECT REFCOUNT key. See [Env.Parse].
func (e *Env) Inspect(c *Command, args [][]byte, db int) (errText string) {
	c.reset(e, db)
	var buf [len("encoding")]byte
	what, samples := answerMemory, args[3:]
	switch string(resp.Fold(buf[:], args[1])) {
	case "encoding":
		what = answerEncoding
	case "refcount":
		what = answerOne
	case "usage":
		if errText = samplesFault(samples); errText != "" {
			return errText
		}
	}
	c.one(args[2], perCase(answerNull, what, what, answerWrongType)).Shows = what == answerMemory
	c.shape, c.args = shapeStored, [][]byte{[]byte("TYPE"), args[2]} // by which its group is found
	return e.reservedKey(c)
}

// inspectOn replies to such a command about one of the keys of a group.
func (c *Command) inspectOn(keys *keyspace.Keys, proto int) []byte {
	value, isString := keys.Content(c.Swaps[0].Key)
	what := c.answers[redlock.CaseOther]
	switch {
	case value == nil:
		return resp.AppendNull(nil, proto)
	case what == answerEncoding && !isString:
		return resp.AppendBulkString(nil, "listpack") // what is nearest to it
	}
	return c.append(nil, proto, what, 0, &redlock.Outcome{Case: redlock.CaseOther, State: redlock.State{Value: value}})
}

// samplesFault is what is wrong with [SAMPLES count], which matters to no string.
func samplesFault(args [][]byte) (errText string) {
	var buf [len("samples")]byte
	if len(args) == 0 {
		return ""
	}
	if len(args) != 2 || string(resp.Fold(buf[:], args[0])) != "samples" {
		return keyspace.SyntaxError
	}
	if _, ok := keyspace.ParseInt(args[1]); !ok {
		return keyspace.NotInteger
	}
	return ""
}

// memoryOf is about what a Redis 7 needs for a string with an expiry: the bytes
// themselves, and those that it has for every key.
func memoryOf(key, value []byte) int64 {
	const each = 58
	return int64(each + len(key) + len(value))
}

// encodingOf is how Redis keeps a string.
func encodingOf(value []byte) string {
	const embedded = 44 // bytes at most
	switch _, isInt := keyspace.ParseInt(value); {
	case isInt:
		return "int"
	case len(value) <= embedded:
		return "embstr"
	}
	return "raw"
}
