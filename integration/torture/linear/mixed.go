package linear

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"
)

// Verb is a command on a string key.
type Verb int

// The verbs of a mixed history.
const (
	Get Verb = iota
	SetNX
	Set
	GetSet
	GetDel
	Incr
	Del
	CompareDelete
	CompareSet
	CompareExpire
)

// Absent is the value of a key that does not exist. Other values are positive.
const Absent = 0

// Command is one command of a mixed history.
type Command struct {
	Verb            Verb
	Value, Expected int64
	Sent, Arrived   time.Duration
	Known           bool  // it got a reply that was not an error
	Reply           int64 // a value, or 1 for OK and 0 for nil
	Disturbed       bool  // a master may have been slow or silent
}

// Limit is a deviation from a single Redis that docs/limits.md lists.
type Limit int

// The limits. A check allows each one together with those before it.
const (
	None Limit = iota
	// DeniedByAttempt: SET NX answers nil because of another attempt's copies.
	DeniedByAttempt
	// RolledBack: a read or delete meets a slow or failed attempt before its rollback.
	RolledBack
	// Leftover: a delete answers 1 for a leftover copy of a SET NX while a master is silent.
	Leftover
	// Reappeared: a deleted value returns because a master was given a copy afterwards.
	Reappeared
)

func (l Limit) String() string {
	names := [...]string{
		"no limit", "denied by another attempt",
		"attempt seen before its rollback", "delete of a leftover", "released lock reappeared",
	}
	return names[l]
}

// Copied reports whether any master was sent a copy of a token after some time.
type Copied func(token string, after time.Duration) bool

const never = time.Duration(math.MaxInt64)

// end is the latest time at which the command can take effect.
func (c *Command) end() time.Duration {
	if c.Known {
		return c.Arrived
	}
	return never
}

func (c *Command) overlaps(o *Command) bool { return c.Sent <= o.end() && o.Sent <= c.end() }

func (c *Command) creates() bool { return c.Verb == SetNX || c.Verb == Set }

// deletes reports whether the command is a DEL, or a release of this value.
func (c *Command) deletes(value int64) bool {
	return c.Verb == Del || c.Verb == CompareDelete && c.Expected == value
}

// run returns the next value and the reply of a single Redis.
func (c *Command) run(value int64) (next, reply int64) {
	switch {
	case c.Verb == Get:
		return value, value
	case c.Verb == GetSet:
		return c.Value, value
	case c.Verb == GetDel:
		return Absent, value
	case c.Verb == Incr:
		return value + 1, value + 1
	case c.Verb == Set, c.Verb == SetNX && value == Absent, c.Verb == CompareSet && value == c.Expected:
		return c.Value, 1
	case c.Verb == CompareExpire && value == c.Expected:
		return value, 1
	case value != Absent && c.deletes(value):
		return Absent, 1
	}
	return value, 0
}

// CheckMixed checks the history of one key, in which nothing expires. It also returns the last
// limit that it had to allow.
func CheckMixed(history []Command, copied Copied, timeout time.Duration) (Result, Limit) {
	return escalate(func(limit Limit) Result {
		all := slices.Concat(history, rollbacks(history))
		if limit == Reappeared {
			all = append(all, reappearances(history, copied)...)
		}
		var ops []porcupine.Operation
		for i := range all {
			if c := &all[i]; c.Known || c.Verb != Get {
				in := input{c, c.Known && limit.excuses(history, i)}
				ops = append(ops, porcupine.Operation{ClientId: i, Input: in, Call: int64(c.Sent), Return: int64(c.end())})
			}
		}
		return search(mixedModel(), ops, timeout)
	}, DeniedByAttempt, RolledBack, Leftover, Reappeared)
}

// CheckStrict is [CheckMixed] without any limit. A command with an unknown outcome takes effect once
// or never, and is not rolled back.
func CheckStrict(history []Command, timeout time.Duration) Result {
	ops := make([]porcupine.Operation, len(history))
	for i := range history {
		c := &history[i]
		ops[i] = porcupine.Operation{ClientId: i, Input: input{Command: c}, Call: int64(c.Sent), Return: int64(c.end())}
	}
	return search(mixedModel(), ops, timeout)
}

// input is a command, and whether it may have had its reply without any effect.
type input struct {
	*Command
	excused bool
}

// mixedModel is a single Redis, apart from the excused replies. A command without a reply never ends, so
// the order in which it comes last stands for its not having happened.
func mixedModel() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return int64(Absent) },
		Step: func(state, in, _ any) (bool, any) {
			value, c := state.(int64), in.(input)
			next, reply := c.run(value)
			if c.Known && reply != c.Reply {
				return c.excused && (value == Absent || c.Verb == CompareDelete), value
			}
			return true, next
		},
	}
}

// excuses reports whether the copies of an attempt that did not hold the key explain reply i.
func (l Limit) excuses(history []Command, i int) bool {
	c := &history[i]
	for j := range history {
		attempt := &history[j]
		if j == i || !attempt.creates() || attempt.Sent > c.Arrived {
			continue
		}
		met := c.Verb == Get && c.Reply == attempt.Value || c.deletes(attempt.Value) && c.Reply == 1
		switch {
		case l >= DeniedByAttempt && c.Verb == SetNX && c.Reply == 0 && (c.Disturbed || c.overlaps(attempt)),
			l >= RolledBack && met && attempt.Disturbed && c.overlaps(attempt),
			l >= Leftover && met && c.Disturbed && c.Verb != Get && attempt.Verb == SetNX:
			return true
		}
	}
	return false
}

// rollbacks returns a possible deletion for each attempt whose outcome is unknown.
func rollbacks(history []Command) (extra []Command) {
	for _, c := range history {
		if c.creates() && !c.Known {
			extra = append(extra, Command{Verb: CompareDelete, Expected: c.Value, Sent: c.Sent})
		}
	}
	return extra
}

// reappearances returns a possible return, and removal by repair, for each value that was
// copied after a disturbed command may have deleted it.
func reappearances(history []Command, copied Copied) (extra []Command) {
	for _, created := range history {
		first := never
		for _, c := range history {
			if c.Disturbed && c.deletes(created.Value) && (!c.Known || c.Reply == 1) && c.end() >= created.Sent {
				first = min(first, max(c.Sent, created.Sent))
			}
		}
		stored := created.creates() && (!created.Known || created.Reply == 1)
		if stored && first != never && copied(strconv.FormatInt(created.Value, 10), first) {
			extra = append(extra, Command{Verb: SetNX, Value: created.Value, Sent: first})
		}
	}
	return append(extra, rollbacks(extra)...)
}
