//go:build linux

package caller

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"redlock-proxy/integration/torture/internal/excuse"
	"redlock-proxy/integration/torture/linear"
)

// Remove deletes a key after the faults. If the key has a lock history, in which every lock
// was released, a lock that is still there needs an explanation.
func (c *Crew) Remove(key string, do func(args ...string) (string, error)) error {
	held, err := do("GET", key)
	if err != nil {
		return err
	}
	token, _ := strconv.Unquote(held) // empty for nil, and for the error of a disputed key
	deleted, err := do("DEL", key)
	if token != "" || deleted == ":1" {
		c.judgeLeftover(key, token)
	}
	if err == nil && !strings.HasPrefix(deleted, ":") {
		err = fmt.Errorf("DEL %s: %s", key, deleted)
	}
	return err
}

// judgeLeftover judges each key once. An empty token stands for any in the history.
func (c *Crew) judgeLeftover(key, token string) {
	stored, ok := c.lockHistories.LoadAndDelete(key)
	if !ok {
		return
	}
	history := stored.([]linear.Op)
	if slices.ContainsFunc(history, func(op linear.Op) bool {
		return op.Kind == linear.Acquire && (token == "" || op.Token == token) && mayRemain(op, history, c.copiesOf(key))
	}) {
		c.Ledger.Excuses.Excuse(histories(Locks), excuse.LeftBehind)
		return
	}
	c.Ledger.Violate(key, fmt.Sprintf("the lock %q was left without a late copy or an unknown outcome", token))
}

// mayRemain reports whether an acquire or all of its releases had an unknown outcome, or
// a master was sent a copy after the denial or release.
func mayRemain(acquire linear.Op, history []linear.Op, copied linear.Copied) bool {
	if !acquire.Yes {
		return !acquire.Known || copied(acquire.Token, acquire.Arrived)
	}
	released := false
	for _, op := range history {
		if op.Kind != linear.Release || op.Token != acquire.Token {
			continue
		}
		if copied(op.Token, op.Sent) {
			return true
		}
		released = released || op.Known
	}
	return !released
}
