package masters

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"redlock-proxy/redlock"
)

// This file checks that the commands on a string lock are linearizable. The model is one Redis.

// lockHistories has the commands on the recorded keys. Their times are the numbers of events.
type lockHistories struct {
	of     map[string][]*porcupine.Operation
	events int64
}

// lockCall is a command in a history.
type lockCall struct {
	swap           *redlock.Swap
	sent, answered time.Duration
	outcome        *redlock.Outcome // nil if it is unknown
}

// lockState is the model's key. It is absent if the token is empty.
type lockState struct {
	token string
	until time.Duration // its earliest expiry
}

// recorded checks the history of each workload's key, which only swaps may change.
func recorded(workloads ...func(*episode)) (all []func(*episode)) {
	for _, workload := range workloads {
		all = append(all, func(e *episode) {
			h := &e.one.histories
			if h.of == nil {
				h.of = map[string][]*porcupine.Operation{}
			}
			h.of[e.key] = nil
			workload(e)
		})
	}
	return all
}

// recordCall adds a command to its key's history, and returns the function that takes its outcome.
// A command without a reply, or with an error, may take effect at any later time. f may be nil.
func (f *oneFault) recordCall(swap *redlock.Swap, done func(redlock.Outcome)) func(redlock.Outcome) {
	if f == nil {
		return done
	}
	h := &f.histories
	history, isRecorded := h.of[string(swap.Key)]
	if !isRecorded {
		return done
	}
	h.events++
	call := &lockCall{swap: swap, sent: f.now, answered: math.MaxInt64}
	op := &porcupine.Operation{Input: call, Call: h.events, Return: math.MaxInt64}
	h.of[string(swap.Key)] = append(history, op)
	return func(out redlock.Outcome) {
		if h.events++; out.Err == nil {
			call.outcome, call.answered, op.Return = &out, f.now, h.events
		}
		done(out)
	}
}

// apply returns the state after the call, and whether Redis could have given its outcome.
func (c *lockCall) apply(before lockState) (after lockState, possible bool) {
	found := redlock.CaseOther
	if before.token == "" {
		found = redlock.CaseAbsent
	} else if c.swap.HasToken && string(c.swap.Token) == before.token {
		found = redlock.CaseMine
	}
	leaf, applied := c.swap.Leaf(found), true
	switch {
	case leaf.Effect == redlock.Set:
		after = lockState{string(leaf.Value), visibleUntil(c.sent, leaf.TTL)}
	case leaf.Effect == redlock.Expire && found != redlock.CaseAbsent:
		after = lockState{before.token, visibleUntil(c.sent, leaf.TTL)}
	case leaf.Effect == redlock.Delete && found != redlock.CaseAbsent:
	default:
		after, applied = before, false
	}
	out := c.outcome
	return after, out == nil || out.Applied == applied && string(out.State.Value) == before.token
}

var lockModel = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{lockState{}} },
	Step: func(state, input, _ any) (next []any) {
		call, states := input.(*lockCall), []lockState{state.(lockState)}
		if call.answered >= states[0].until && call.outcome != nil {
			states = append(states, lockState{})
		}
		for _, before := range states {
			if after, possible := call.apply(before); possible {
				next = append(next, after)
			}
		}
		return next
	},
}).ToModel()

func isLinearizable(history []*porcupine.Operation) bool {
	operations := make([]porcupine.Operation, len(history))
	for i, op := range history {
		operations[i] = *op
	}
	return porcupine.CheckOperations(lockModel, operations)
}

func (f *oneFault) checkHistories() {
	for _, key := range slices.Sorted(maps.Keys(f.histories.of)) {
		if history := f.histories.of[key]; len(f.faults) == 0 && !isLinearizable(history) {
			f.fault("the history of %s is not linearizable:%s", key, describeHistory(history))
		}
	}
}

func describeHistory(history []*porcupine.Operation) string {
	var text strings.Builder
	for _, op := range history {
		c := op.Input.(*lockCall)
		fmt.Fprintf(&text, "\n%v: token %q, new value %q", c.sent, c.swap.Token, c.swap.Absent.Value)
		if c.outcome != nil {
			fmt.Fprintf(&text, "; %v: found %q, applied %v", c.answered, c.outcome.State.Value, c.outcome.Applied)
		}
	}
	return text.String()
}
