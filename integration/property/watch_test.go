package property

import (
	"fmt"
	"maps"
)

// watches follows one client's watched keys on Redis, to recognize a write that changes nothing
// and a change that the other client has reverted.
type watches struct {
	first, latest map[string]string // the states at WATCH, and after the last command
	changed       bool              // by any command since WATCH
	changedHere   bool              // by a command of this client
}

// observe is called after Redis has run a command, a script or a transaction of this client.
func (w *watches) observe(redis *client, args []string) {
	if w.first == nil || isOneOf(args[0], "EXEC UNWATCH") {
		*w = watches{first: map[string]string{}, latest: map[string]string{}}
	}
	if w.refresh(redis) {
		w.changedHere = true
	}
	if args[0] != "WATCH" {
		return
	}
	for _, key := range args[1:] {
		if _, watched := w.first[key]; !watched {
			state := stateOf(redis, key)
			w.first[key], w.latest[key] = state, state
		}
	}
}

// refresh is called after any client's command, and reports whether that changed a watched key.
func (w *watches) refresh(redis *client) (changed bool) {
	for key, before := range w.latest {
		if w.latest[key] = stateOf(redis, key); w.latest[key] != before {
			w.changed, changed = true, true
		}
	}
	return changed
}

// revertedElsewhere reports whether only the other client has changed watched keys, and has restored them all.
func (w *watches) revertedElsewhere() bool {
	return w.changed && !w.changedHere && maps.Equal(w.first, w.latest)
}

func stateOf(redis *client, key string) string {
	return fmt.Sprint(redis.pipeline([][]string{{"DUMP", key}, {"PEXPIRETIME", key}}))
}
