package property

import (
	"fmt"
	"maps"
)

// watches follows one client's watched keys on Redis, to recognize a write that changes nothing
// and a change of a lock's expiry that the other client has reverted.
type watches struct {
	first, latest map[string]keyState // at WATCH, and after the last command
	mayBeLock     map[string]bool     // the key was a string, and the only key of each of its WATCH commands
	changed       bool                // by any command since WATCH
	mustNotice    bool                // a change was this client's, or more than the expiry of such a string
}

type keyState struct{ value, expiry string }

// observe is called after Redis has run a command, a script or a transaction of this client.
func (w *watches) observe(redis *client, args []string) {
	if w.first == nil || isOneOf(args[0], "EXEC UNWATCH") {
		*w = watches{first: map[string]keyState{}, latest: map[string]keyState{}, mayBeLock: map[string]bool{}}
	}
	if w.refresh(redis) {
		w.mustNotice = true
	}
	if args[0] != "WATCH" {
		return
	}
	for _, key := range args[1:] {
		if _, watched := w.first[key]; !watched {
			state := stateOf(redis, key)
			w.first[key], w.latest[key] = state, state
			w.mayBeLock[key] = redis.do("TYPE", key).text == "string"
		}
		if len(args) > 2 {
			w.mayBeLock[key] = false
		}
	}
}

// refresh is called after any client's command, and reports whether that changed a watched key.
func (w *watches) refresh(redis *client) (changed bool) {
	for key, before := range w.latest {
		now := stateOf(redis, key)
		if now == before {
			continue
		}
		w.latest[key] = now
		w.changed, changed = true, true
		if now.value != before.value || !w.mayBeLock[key] {
			w.mustNotice = true
		}
	}
	return changed
}

// expiryRevertedElsewhere reports whether the only changes were the other client's, to the expiries
// of strings that were watched alone, and whether it has restored them all.
func (w *watches) expiryRevertedElsewhere() bool {
	return w.changed && !w.mustNotice && maps.Equal(w.first, w.latest)
}

func stateOf(redis *client, key string) keyState {
	replies := redis.pipeline([][]string{{"DUMP", key}, {"PEXPIRETIME", key}})
	return keyState{fmt.Sprint(replies[0]), fmt.Sprint(replies[1])}
}
