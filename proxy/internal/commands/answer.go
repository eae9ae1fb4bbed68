package commands

import (
	"redlock-proxy/internal/count"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// answer is what to answer in one case of a swap.
type answer uint8

const (
	answerNull      answer = iota
	answerOK               // +OK
	answerZero             // :0
	answerOne              // :1
	answerMinusTwo         // :-2, Redis's TTL of a key that does not exist
	answerValue            // the string that was there
	answerTTL              // when the key expires, in Command.unit
	answerMemory           // about what the key and it take
	answerEncoding         // how Redis keeps it
	answerNone             // +none
	answerString           // +string
	answerWrongType        // the error of a command on a list, hash, …
	answerFault            // the error in Command.fault
)

// answers has the reply for each [redlock.Case].
type answers [4]answer

// perCase lists the answers for an absent key, the table's token, another
// string and something that is not a string.
func perCase(absent, mine, other, wrong answer) answers {
	return answers{
		redlock.CaseAbsent: absent,
		redlock.CaseMine:   mine,
		redlock.CaseOther:  other,
		redlock.CaseWrong:  wrong,
	}
}

// sum counts the ones.
func (c *Command) sum(outs []redlock.Outcome) int64 {
	return int64(count.Func(outs, func(out *redlock.Outcome) bool { return c.answers[out.Case] == answerOne }))
}

// append appends one answer to the outcome of swap i.
func (c *Command) append(dst []byte, proto int, a answer, i int, out *redlock.Outcome) []byte {
	switch a {
	case answerNull:
		return resp.AppendNull(dst, proto)
	case answerOK:
		return resp.AppendStatus(dst, "OK")
	case answerNone:
		return resp.AppendStatus(dst, "none")
	case answerString:
		return resp.AppendStatus(dst, "string")
	case answerValue:
		return resp.AppendBulk(dst, c.valueOf(i, out))
	case answerEncoding:
		return resp.AppendBulkString(dst, encodingOf(c.valueOf(i, out)))
	case answerWrongType:
		return resp.AppendError(dst, keyspace.WrongType)
	case answerFault:
		return resp.AppendError(dst, c.plan.fail(c.fault))
	}
	return resp.AppendInt(dst, c.number(a, i, out))
}

// number is the integer that a stands for.
func (c *Command) number(a answer, i int, out *redlock.Outcome) int64 {
	switch a {
	case answerOne:
		return 1
	case answerMinusTwo:
		return -2
	case answerMemory:
		return memoryOf(c.Swaps[i].Key, c.valueOf(i, out))
	case answerZero:
		return 0
	}
	return c.unit.Report(out.State.TTL, c.env.Wall)
}

// valueOf is the string that a quorum held: the table's token where the engine
// left it out because it equals the token.
func (c *Command) valueOf(i int, out *redlock.Outcome) []byte {
	if out.Case == redlock.CaseMine && out.State.Value == nil && i < len(c.Swaps) {
		return c.Swaps[i].Token
	}
	return out.State.Value
}
