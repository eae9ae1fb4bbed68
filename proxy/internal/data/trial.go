package data

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"redlock-proxy/proxy/internal/keyshape"
	"redlock-proxy/proxy/internal/migrate/movable"
)

// Trial counts what would change if [Config.TryLockKeys] replaced [Config.LockKeys].
type Trial struct {
	// Rules routes by the trial's patterns. It is not connected to a server.
	Rules *Redis

	sawKey, sawLock atomic.Bool // some command has used a key, or one of the trial's lock keys

	mu                            sync.Mutex
	toMasters, toBackend, refused tally
	unknownScripts                int
	unmovable                     []string // lines about the latest scan
}

// tally counts commands, and tells a bounded number of kinds apart.
type tally struct {
	total int
	kinds map[string]int
}

// add reports whether the kind was added to the list.
func (t *tally) add(kind string) (added bool) {
	if t.total++; t.kinds == nil {
		t.kinds = map[string]int{}
	}
	if t.kinds[kind] > 0 || len(t.kinds) < mostShapes {
		t.kinds[kind]++
	}
	return t.kinds[kind] == 1
}

func (t *tally) lines(title string) []string {
	lines := []string{fmt.Sprintf("%s: %d.", title, t.total)}
	for _, kind := range slices.Sorted(maps.Keys(t.kinds)) {
		lines = append(lines, fmt.Sprintf("  %s (%d)", kind, t.kinds[kind]))
	}
	return lines
}

func newTrial(cfg *Config) *Trial {
	if len(cfg.TryLockKeys) == 0 {
		return nil
	}
	t := &Trial{Rules: withPatterns(cfg.TryLockKeys, cfg.DataKeys)}
	t.unmovable = []string{unmovableTitle + ": unknown until the first scan is complete."}
	t.Rules.table.Store(builtinTable())
	return t
}

// Trial returns the dry run, or nil if there is none.
func (r *Redis) Trial() *Trial { return r.trial }

// Judged notes a command on keys, and the side that the trial's patterns give it.
func (t *Trial) Judged(side Side) {
	t.sawKey.Store(true)
	if side == Locks {
		t.sawLock.Store(true)
	}
}

// Moved counts a command on a key that would go to the other side.
func (t *Trial) Moved(to Side, key string) {
	shape := keyshape.Of(key)
	t.mu.Lock()
	defer t.mu.Unlock()
	if to == Locks {
		t.toMasters.add(shape)
	} else {
		t.toBackend.add(shape)
	}
}

// Refused counts a command that would fail. The reason must not contain IDs or values.
func (t *Trial) Refused(reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refused.add(reason)
}

// UnknownScript counts a call of a script whose text the proxy has not seen, and that it cannot judge later.
func (t *Trial) UnknownScript() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unknownScripts++
}

// TrialLines describes the dry run since the proxy started, or returns nil if there is none.
func (r *Redis) TrialLines() []string {
	t := r.trial
	if t == nil {
		return nil
	}
	unseen := r.usage.Report().Scripts // first, because it may count calls
	t.mu.Lock()
	defer t.mu.Unlock()
	refused := t.refused.lines("Commands that would be refused")
	if t.refused.total == 0 && (len(unseen)+t.unknownScripts > 0 || !t.sawKey.Load()) {
		refused = []string{"Commands that would be refused: unknown."}
	}
	lines := slices.Concat(
		[]string{fmt.Sprintf("Dry run of --try-lock-keys '%s'; routing is unchanged.", strings.Join(t.Rules.LockKeys(), ","))},
		refused,
		t.toMasters.lines("Commands that would move to the masters"))
	if t.toBackend.total > 0 {
		lines = append(lines, t.toBackend.lines("Commands that would move to the data backend and lose their protection")...)
	}
	for _, gap := range t.gaps(unseen) {
		lines = append(lines, "The dry run is incomplete, because "+gap+".")
	}
	return append(lines, t.unmovable...)
}

// gaps says why the counts do not yet show that the patterns work, and what to do. The caller holds t.mu.
func (t *Trial) gaps(unseenScripts []string) (gaps []string) {
	if len(unseenScripts) > 0 {
		gaps = append(gaps, fmt.Sprintf("it lacks the text of scripts: %s. %s", movable.Digests(unseenScripts), movable.LoadScripts))
	}
	if t.unknownScripts > 0 {
		gaps = append(gaps, fmt.Sprintf("%d calls of further unknown scripts were not judged. Restart this proxy. %s", t.unknownScripts, movable.LoadScripts))
	}
	switch {
	case len(gaps) > 0: // those scripts may use locks
	case !t.sawKey.Load():
		gaps = append(gaps, "this proxy has seen no command on keys. Point clients at it")
	case !t.sawLock.Load():
		gaps = append(gaps, "no command has used a key that matches the patterns. Wait until locks are in use, or correct the patterns")
	}
	return gaps
}

// Usage returns the commands that could fail once the locks are on the masters.
func (r *Redis) Usage() *movable.Usage { return &r.usage }
