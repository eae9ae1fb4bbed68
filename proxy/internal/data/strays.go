package data

import (
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/internal/keyshape"
	"redlock-proxy/proxy/internal/lockuse"
)

const (
	mostShapes  = 50
	mostScripts = 10_000
	claimSlots  = 4096

	// A key is in use for this long after a client has locked it. Longer names are not remembered.
	inUseTime      = time.Minute
	longestExample = 256
)

var straySeed = maphash.MakeSeed()

// strays notices forwarded commands that use a key as a lock.
type strays struct {
	// claims holds hashes of recently claimed keys. A collision delays a report until the lock's next use.
	claims [claimSlots]atomic.Uint64

	mu      sync.Mutex
	uses    tally                   // by key shape; without the keys of a dry run
	last    time.Time               // of the latest of those uses
	total   int                     // of all uses
	inUse   recentKeys              // without the keys of a dry run, which could fill it
	tried   recentKeys              // the keys of a dry run
	scripts map[uint64]lockuse.Step // by the hash of the text or digest
}

// recentKeys holds the latest use of up to mostShapes key shapes.
type recentKeys map[string]strayUse

// strayUse is the use of a key as a lock.
type strayUse struct {
	key string
	at  time.Time
}

func (r *recentKeys) add(shape string, use strayUse) {
	if *r == nil {
		*r = recentKeys{}
	}
	_, known := (*r)[shape]
	if !known {
		r.prune(use.at)
	}
	if (known || len(*r) < mostShapes) && len(use.key) <= longestExample {
		(*r)[shape] = use
	}
}

// prune forgets the keys that are no longer in use.
func (r *recentKeys) prune(now time.Time) {
	maps.DeleteFunc(*r, func(_ string, use strayUse) bool { return now.Sub(use.at) >= inUseTime })
}

// ScriptJudge judges the script that a command calls. known is false if its text is unknown.
type ScriptJudge func() (step lockuse.Step, known bool)

// NoteForwarded reports a command on non-lock keys if it uses one as a lock. watched is a key
// that its transaction watches, or nil. judge is called until it knows a script.
func (r *Redis) NoteForwarded(args [][]byte, watched []byte, judge ScriptJudge) {
	if len(args) < 2 {
		return
	}
	switch d := descriptor.Named(args[0]); {
	case !d.Does(descriptor.Writes):
	case d.Does(descriptor.Script):
		if d.Keys.CountedIn(args) != nil {
			r.noteScript(args, d.Does(descriptor.ScriptText), judge)
		}
	case d.Does(descriptor.Updates | descriptor.Removes):
		r.noteStep(lockuse.StepOf(d, args, false), args[1], args[min(2, len(args)-1)])
	default:
		r.noteStep(lockuse.StepOf(d, args, watched != nil && string(watched) == string(args[1])), args[1], nil)
	}
}

func (r *Redis) noteScript(args [][]byte, hasText bool, judge ScriptJudge) {
	step, known := r.strays.stepOfScript(args[1], hasText, judge)
	switch key := args[3]; {
	case known && step != lockuse.Follows:
		r.noteStep(step, key, nil)
	case soundsLikeLock(key), !known && len(args) > 4 && string(args[2]) != "1" && soundsLikeLock(args[4]): // Redisson's channel
		r.reportStray(key)
	default:
		r.noteStep(step, key, nil)
	}
}

// noteStep reports a claim at once if the key is named like a lock, and otherwise when a release
// or a new expiry follows.
func (r *Redis) noteStep(step lockuse.Step, key, field []byte) {
	switch {
	case step == lockuse.NoStep:
	case step == lockuse.Locks, step == lockuse.Claims && soundsLikeLock(key):
		r.reportStray(key)
	default:
		id := maphash.Bytes(straySeed, key) + 31*maphash.Bytes(straySeed, field)
		if slot := &r.strays.claims[id%claimSlots]; step == lockuse.Claims {
			slot.Store(id)
		} else if slot.Load() == id && slot.CompareAndSwap(id, 0) {
			r.reportStray(key)
		}
	}
}

func soundsLikeLock(key []byte) bool {
	return keyshape.MaySoundLikeLock(key) && keyshape.SoundsLikeLock(string(key))
}

func (r *Redis) reportStray(key []byte) {
	if matchesAny(r.cfg.DataKeys, key) {
		return
	}
	name := string(key)
	shape := keyshape.Of(name)
	inDryRun := r.trial != nil && r.trial.Rules.IsLock(key) // the dry run lists it, and --data-keys would keep it from moving
	if r.strays.note(shape, name, inDryRun) {
		r.cfg.Logger.Warn("possible lock is not protected: its key does not match --lock-keys (logged once per key shape)",
			"key", shape, "what_to_do", strayAdvice)
	}
}

func (s *strays) stepOfScript(script []byte, isText bool, judge ScriptJudge) (step lockuse.Step, known bool) {
	id := maphash.Bytes(straySeed, script)
	s.mu.Lock()
	step, known = s.scripts[id]
	full := len(s.scripts) >= mostScripts
	s.mu.Unlock()
	if known || full {
		return step, known
	}
	if step, known = judge(); !known {
		return step, false
	}
	bySHA := id
	if isText { // EVALSHA may follow
		bySHA = maphash.String(straySeed, descriptor.SHA(script))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scripts == nil {
		s.scripts = map[uint64]lockuse.Step{}
	}
	s.scripts[id], s.scripts[bySHA] = step, step
	return step, true
}

// note records a use, and reports whether its shape was added to the list. The key of a dry run
// counts only for the metric and for [Redis.UnprotectedInUse].
func (s *strays) note(shape, key string, inDryRun bool) (added bool) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total++
	if inDryRun {
		s.tried.add(shape, strayUse{key, now})
		return false
	}
	s.inUse.add(shape, strayUse{key, now})
	s.last = now
	return s.uses.add(shape)
}

// UnprotectedInUse returns one non-lock key of each shape that clients have recently used as a lock.
func (r *Redis) UnprotectedInUse() (keys []string) {
	s := &r.strays
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, recent := range []recentKeys{s.inUse, s.tried} {
		recent.prune(time.Now())
		for _, use := range recent {
			keys = append(keys, use.key)
		}
	}
	return keys
}

const strayAdvice = "run redlock-proxy advise on the data backend for patterns and a safe procedure, or list keys that may stay there in --data-keys, together with the other keys of their scripts and transactions"

// Strays returns how often non-lock keys were used as locks, and a line about those that no dry run lists.
func (r *Redis) Strays() (n int, line string) {
	s := &r.strays
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.uses.total == 0 {
		return s.total, ""
	}
	return s.total, fmt.Sprintf("Possible locks that are not protected (uses: %d): %s; %s.",
		s.uses.total, strings.Join(slices.Sorted(maps.Keys(s.uses.kinds)), ", "), strayAdvice)
}
