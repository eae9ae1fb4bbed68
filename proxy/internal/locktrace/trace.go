package locktrace

import (
	"bytes"
	"slices"
	"sync"

	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/redlock/keyspace"
)

// Action is what a command did with a lock.
type Action uint8

// The actions.
const (
	none     Action = iota
	Acquired        // the owner did not hold it before
	Extended        // also by a reentrant acquire, or by a release that leaves it held
	Released        // after a check of the owner
	Removed         // the owner was removed without a check, so the key may not be a lock
	Deleted         // the whole key, likewise
	Denied          // the owner tried to acquire it
	Missed          // the owner, if it is one, does not hold it
)

// Use is one action on one key.
type Use struct {
	Action Action
	Exists bool // for Missed and Deleted: the command found the key
	Key    []byte
	Owner  []byte // part of the command's arguments; nil for Deleted
	TTL    int64  // milliseconds, for Acquired and Extended

	release release // see [Result.Releases]
}

// Result is one run of a command.
type Result struct {
	commands.Ran
	Uses []Use

	first      [2]Use // saves Uses an allocation
	storesData bool   // see [Result.Releases]
}

const (
	maxKeys      = 128 // that are traced; Redisson renews 100 locks in one script
	maxArguments = 4 * maxKeys
	maxGuesses   = 8 // arguments that are reported if a script misses a lock before it names the owner
)

// tracer follows one run. It implements [keyspace.Observer].
type tracer struct {
	keys   *keyspace.Keys
	args   [][]byte
	traces []trace
	names  []byte // the keys of traces
}

var tracers = sync.Pool{New: func() any { return new(tracer) }}

// Run is [commands.Command.RunOn] that also reports the uses of locks.
func Run(cmd *commands.Command, keys *keyspace.Keys, proto int) *Result {
	t, r := tracers.Get().(*tracer), new(Result)
	defer t.release()
	r.Ran, r.Uses = t.run(cmd, keys, proto), r.first[:0]
	for i := range t.traces {
		if use := t.useOf(&t.traces[i], r.Changed); use.Action != none {
			use.Key, use.release = t.keep(use.Key), t.releaseOf(&t.traces[i])
			r.Uses = append(r.Uses, use)
		}
	}
	r.storesData = t.storesData()
	t.addFailures(r, cmd)
	return r
}

func (t *tracer) run(cmd *commands.Command, keys *keyspace.Keys, proto int) commands.Ran {
	t.keys, t.args = keys, cmd.AppendArguments(t.args, maxArguments)
	keys.SetObserver(t)
	defer keys.SetObserver(nil)
	return cmd.RunOn(keys, proto)
}

func (t *tracer) release() {
	const maxNames = 16 << 10
	clear(t.args)
	clear(t.traces)
	if cap(t.names) > maxNames {
		t.names = nil
	}
	t.keys = nil
	t.args = t.args[:0]
	t.traces = t.traces[:0]
	t.names = t.names[:0]
	tracers.Put(t)
}

// addFailures reports the keys that were checked and left alone.
func (t *tracer) addFailures(r *Result, cmd *commands.Command) {
	succeeded := slices.ContainsFunc(r.Uses, func(u Use) bool { return u.Action <= Released })
	if !slices.ContainsFunc(t.traces, func(k trace) bool { return k.failed() }) || !succeeded && t.addDenials(r, cmd) {
		return
	}
	for i := range t.traces {
		switch k := &t.traces[i]; {
		case !k.failed() || k.owner != nil:
		case k.missing != nil:
			r.Uses = append(r.Uses, t.missed(k, k.missing))
		case !succeeded:
			t.guessOwners(r, k)
		}
	}
}

// EmptyDatabase returns keys on which a command shows what it does with a free lock.
func EmptyDatabase() *keyspace.Keys {
	ignore := func([]byte) {}
	keys := keyspace.New(nil, nil)
	keys.SetScope(&keyspace.Scope{Use: ignore, Write: ignore})
	return keys
}

// addDenials runs the command in an empty database, and reports whether it acquires a lock there.
func (t *tracer) addDenials(r *Result, cmd *commands.Command) (acquires bool) {
	if cmd.OnlyLooks() {
		return false
	}
	dry, empty := tracers.Get().(*tracer), EmptyDatabase()
	defer dry.release()
	changed := dry.run(cmd, empty, 2).Changed
	for i := range dry.traces {
		use := dry.useOf(&dry.traces[i], changed)
		if k := t.find(use.Key); use.Action == Acquired && k != nil && k.failed() {
			r.Uses, acquires = append(r.Uses, Use{Action: Denied, Key: t.keep(use.Key), Owner: use.Owner}), true
		}
	}
	return acquires
}

func (t *tracer) guessOwners(r *Result, k *trace) {
	for _, arg := range t.args[max(0, len(t.args)-maxGuesses):] {
		if !isNumber(arg) && t.find(arg) == nil {
			r.Uses = append(r.Uses, t.missed(k, arg))
		}
	}
}

func (t *tracer) missed(k *trace, owner []byte) Use {
	return Use{Action: Missed, Key: t.keep(k.key), Owner: owner, Exists: t.keys.LifeOf(k.key) > 0}
}

// keep returns a key that stays valid after the run.
func (t *tracer) keep(key []byte) []byte {
	if arg := t.argument(key); arg != nil {
		return arg
	}
	return bytes.Clone(key)
}

// argument returns the command's argument that equals b, or nil.
func (t *tracer) argument(b []byte) []byte {
	for _, arg := range t.args {
		if bytes.Equal(arg, b) {
			return arg
		}
	}
	return nil
}

// asOwner is argument, except for numbers.
func (t *tracer) asOwner(b []byte) []byte {
	if isNumber(b) {
		return nil
	}
	return t.argument(b)
}

func isNumber(b []byte) bool {
	return !slices.ContainsFunc(b, func(c byte) bool { return (c < '0' || c > '9') && c != '.' && c != '-' })
}
