// Package linear checks short histories of one lock, in which nothing expires,
// for linearizability: whether there is an order of all operations, each at some
// moment between its sending and its reply, in which one lock on one server
// would have answered the same (Herlihy and Wing).
//
// That says more than that no two hold a lock: a read must not show a lock that
// was released before, a release that was answered has happened.
//
// What was not answered, or with an error, may have happened at any later time,
// or not at all. An acquire of that kind may have happened and been undone.
//
// A history without such an order is checked again with each [Limit]. It is excused only if
// one of those searches finds an order; a search that times out excuses nothing.
//
// [CheckMixed] does the same for a key that is also overwritten and incremented.
package linear

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Kind is what was asked for.
type Kind int

// The kinds of operations.
const (
	Acquire Kind = iota
	Release
	Extend
	Read
)

// Op is one operation of a client on the lock.
type Op struct {
	Kind          Kind
	Token         string
	Sent, Arrived time.Duration
	Known         bool   // it was answered, and not with an error
	Yes           bool   // it was done
	Value         string // of a Read: the token of the holder, empty if it is free
	// Loose says that the reply is no evidence: the token was not certainly
	// granted, or may have been released already.
	Loose     bool
	Disturbed bool // a master may have been slow or silent
}

// Result of a check.
type Result int

// The results.
const (
	Fine Result = iota
	Impossible
	Undecided // it would take too long to find out
)

// Check looks for an order.
func Check(history []Op, timeout time.Duration) Result {
	history = withoutUnobserved(history)
	var ops []porcupine.Operation
	released := make(map[string]bool) // tokens whose release may happen at any time
	for _, op := range history {
		if op.Known && !op.Loose {
			ops = append(ops, operation(op, int64(op.Arrived)))
			continue
		}
		if op.Kind == Read || op.Kind == Extend || op.Kind == Acquire && op.Known {
			continue // changes nothing
		}
		if op.Kind == Acquire {
			ops = append(ops, operation(op, math.MaxInt64))
			op.Kind, released[op.Token] = Release, false // each attempt has its own rollback
		}
		if !released[op.Token] {
			ops = append(ops, operation(op, math.MaxInt64))
		}
		released[op.Token] = true
	}
	// Each operation that is open is a client of its own: it overlaps with what
	// its client did later.
	for i := range ops {
		ops[i].ClientId = i
	}
	return search(lock.ToModel(), ops, timeout)
}

// withoutUnobserved keeps the search small. It leaves out the operations on a token that was
// neither granted nor read and whose acquire has an unknown outcome, and the denials which that
// acquire may have caused.
func withoutUnobserved(history []Op) []Op {
	observed, unobserved, first := map[string]bool{}, map[string]bool{}, never
	for _, op := range history {
		observed[op.Value] = true
		if op.Yes && !op.Loose {
			observed[op.Token] = true
		}
	}
	for _, op := range history {
		if op.Kind == Acquire && !op.Known && !observed[op.Token] {
			unobserved[op.Token], first = true, min(first, op.Sent)
		}
	}
	return slices.DeleteFunc(slices.Clone(history), func(op Op) bool { return unobserved[op.Token] || op.denied() && first <= op.Arrived })
}

func (op Op) denied() bool { return op.Kind == Acquire && op.Known && !op.Yes }

// CheckLock is [Check] that allows [DeniedByAttempt], [RolledBack] and [Reappeared], and reports
// the last that it needed.
func CheckLock(history []Op, copied Copied, timeout time.Duration) (Result, Limit) {
	return escalate(func(limit Limit) Result {
		ops := slices.DeleteFunc(slices.Clone(history), func(op Op) bool {
			return slices.ContainsFunc(history, func(attempt Op) bool { return limit.explains(attempt, op) })
		})
		if limit == Reappeared {
			ops = append(ops, lateCopies(history, copied)...)
		}
		return Check(ops, timeout)
	}, DeniedByAttempt, RolledBack, Reappeared)
}

// explains reports whether the copies of an acquire that did not hold the lock explain a reply.
func (l Limit) explains(attempt, op Op) bool {
	if attempt.Kind != Acquire || attempt == op || attempt.Sent > op.Arrived {
		return false
	}
	overlaps := op.Sent < attempt.Arrived
	if op.denied() {
		return l >= DeniedByAttempt && (overlaps || op.Disturbed)
	}
	return l >= RolledBack && op.Kind == Read && op.Value == attempt.Token && overlaps && (!attempt.Yes || attempt.Disturbed)
}

// lateCopies returns a possible acquire for each token that a master was sent after its release.
func lateCopies(history []Op, copied Copied) []Op {
	returns := make(map[string]Op)
	for _, op := range history {
		if _, found := returns[op.Token]; !found && op.Kind == Release && copied(op.Token, op.Sent) {
			returns[op.Token] = Op{Kind: Acquire, Token: op.Token, Sent: op.Sent}
		}
	}
	return slices.Collect(maps.Values(returns))
}

// escalate checks a history strictly and, if it is impossible, with each limit until one
// yields an order.
func escalate(check func(Limit) Result, limits ...Limit) (Result, Limit) {
	if result := check(None); result != Impossible {
		return result, None
	}
	for _, limit := range limits {
		if check(limit) == Fine {
			return Fine, limit
		}
	}
	return Impossible, None
}

func search(model porcupine.Model, ops []porcupine.Operation, timeout time.Duration) Result {
	switch porcupine.CheckOperationsTimeout(model, ops, timeout) {
	case porcupine.Ok:
		return Fine
	case porcupine.Illegal:
		return Impossible
	}
	return Undecided
}

func operation(op Op, end int64) porcupine.Operation {
	return porcupine.Operation{Input: op, Call: int64(op.Sent), Output: nil, Return: end}
}

// lock is one lock on one server. Its state is the token of the holder, empty if
// it is free.
var lock = porcupine.NondeterministicModel{
	Init: func() []any { return []any{""} },
	Step: func(state, input, _ any) []any { return step(state.(string), input.(Op)) },
}

func step(holder string, op Op) []any {
	next, possible := holder, false
	switch op.Kind {
	case Acquire:
		possible = holder == ""
		next = op.Token
	case Release:
		possible = holder == op.Token
		next = ""
	case Extend:
		possible = holder == op.Token
	case Read:
		return states(holder == op.Value, holder)
	}
	switch {
	case !op.Known || op.Loose:
		if possible {
			return []any{holder, next}
		}
		return []any{holder}
	case op.Yes:
		return states(possible, next)
	}
	return states(!possible, holder)
}

func states(possible bool, state string) []any {
	if !possible {
		return nil
	}
	return []any{state}
}
