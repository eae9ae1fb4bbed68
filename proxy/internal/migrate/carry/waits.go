package carry

import (
	"slices"
	"sync"
	"time"
)

// These bound the memory of [Waiters], and the message in which another proxy receives them.
const (
	maxScripts        = 32
	maxCallsPerScript = 8
)

// Call is a call of a script that would wait for a scan in a carrying phase.
type Call struct {
	Script      string // SHA1
	DB          int
	Key, Prefix []byte        // its first lock key and its first prefix; either may be empty
	Age         time.Duration // in a [Waits]

	at time.Time
}

// Waits describes the scripts that would wait for a scan in one direction.
type Waits struct {
	Prefixes []Prefix `json:",omitempty"`
	Calls    []Call   `json:",omitempty"`
}

// Waiters collects one proxy's [Waits]. It is safe for concurrent use.
type Waiters struct {
	prefixes Prefixes

	mu    sync.Mutex
	calls map[string][]Call // by script, the latest on each key, oldest first
}

// Add notes a call with these lock keys and at least one prefix.
func (w *Waiters) Add(script string, db int, keys, prefixes []string) {
	for _, prefix := range prefixes {
		w.prefixes.Add([]byte(prefix), script)
	}
	call := Call{Script: script, DB: db, Prefix: []byte(prefixes[0][:min(len(prefixes[0]), maxPrefixLength)]), at: time.Now()}
	if len(keys) > 0 && len(keys[0]) <= maxNameLength {
		call.Key = []byte(keys[0])
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.calls == nil {
		w.calls = map[string][]Call{}
	}
	if w.calls[script] == nil && len(w.calls) == maxScripts {
		for victim := range w.calls {
			delete(w.calls, victim)
			break
		}
	}
	calls := slices.DeleteFunc(w.calls[script], call.sameLock)
	if len(calls) == maxCallsPerScript {
		calls = slices.Delete(calls, 0, 1)
	}
	w.calls[script] = append(calls, call)
}

func (c *Call) sameLock(other Call) bool {
	return c.DB == other.DB && slices.Equal(c.Key, other.Key) && slices.Equal(c.Prefix, other.Prefix)
}

// Waits returns what has been collected.
func (w *Waiters) Waits() Waits {
	all := Waits{Prefixes: w.prefixes.All()}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, calls := range w.calls {
		for _, call := range calls {
			call.Age = time.Since(call.at)
			all.Calls = append(all.Calls, call)
		}
	}
	return all
}
