package property

import "fmt"

// watches follows the watched keys on Redis, to recognize a write that changes nothing.
type watches struct {
	states  map[string]string // at WATCH
	changed bool              // after any command since then
}

// observe is called after Redis has run a command, a script or a transaction.
func (w *watches) observe(redis *client, args []string) {
	state := func(key string) string {
		return fmt.Sprint(redis.pipeline([][]string{{"DUMP", key}, {"PEXPIRETIME", key}}))
	}
	if w.states == nil || isOneOf(args[0], "EXEC UNWATCH") {
		*w = watches{states: map[string]string{}}
	}
	for key, before := range w.states {
		w.changed = w.changed || state(key) != before
	}
	if args[0] == "WATCH" {
		for _, key := range args[1:] {
			w.states[key] = state(key)
		}
	}
}
