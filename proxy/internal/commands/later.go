package commands

import (
	"bytes"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/internal/scriptkeys"
	"redlock-proxy/redlock/keyspace"
)

// VisitLater visits the keys that a script or a transaction may use in a second round or in the
// register, some perhaps twice. Its connection must keep the order of commands on each of them.
//
// It passes a key to named if the command has it as an argument, and to derived if a script builds
// it from its arguments and constants. It omits those that a script computes from stored data.
// The key is valid only during that call.
func (c *Command) VisitLater(named, derived func(key []byte)) {
	switch hasOneRound := !c.MayLearn && !c.NeedsKeys() && !c.Counts(); {
	case hasOneRound:
	case c.isAlone() && c.plan.script != nil:
		c.plan.script.reach(c.plan.keys, c.plan.args, named, derived)
	default:
		for _, args := range c.queue {
			c.env.reach(args, named, derived)
		}
	}
}

// reach visits the keys that a command of a transaction may use.
func (e *Env) reach(args [][]byte, named, derived func(key []byte)) {
	var q queued
	if descriptor.Named(args[0]).Does(descriptor.Script) && q.fill(e, args) == nil && q.script != nil {
		q.script.reach(q.keys, q.argv, named, derived)
		return
	}
	for _, key := range keysOf(args) {
		named(key)
	}
}

// reach visits the declared keys of a call, and then those that it is known to derive.
func (s *script) reach(declared, argv [][]byte, named, derived func(key []byte)) {
	for _, key := range declared {
		named(key)
	}
	if s.derived == nil {
		return
	}
	room := maxDerivedBytes
	s.derived.EachKey(nil, declared, argv, func(key []byte) {
		if room -= len(key) + derivedKeyOverhead; room >= 0 && !bytes.Contains(key, []byte(scriptkeys.Unknown)) {
			derived(key)
		}
	})
}

// A short call can derive many keys, and each takes time to hash and memory until the reply.
const (
	maxDerivedBytes    = 256 << 10
	derivedKeyOverhead = 64
)

// derivedKeysOf analyzes a script. It returns nil unless the script uses a key outside KEYS.
func derivedKeysOf(text []byte) *scriptkeys.Script {
	s := scriptkeys.AnalyzeRunnable(text, func(args [][]byte) ([][]byte, bool) {
		if served, _ := keyspace.Serves(args[0]); !served {
			return nil, true
		}
		return keyspace.KeysOf(args), true
	})
	if !s.Derives() {
		return nil
	}
	s.Literals = nil
	return &s
}
