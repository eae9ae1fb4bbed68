package commands

import (
	"bytes"
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/scriptkeys"
	"redlock-proxy/resp/keyspace"
)

// Later returns the keys that a script or a transaction may use in a second round or in the
// register, some perhaps twice. Its connection must keep the order of commands on each of them.
//
// They include the keys that a script builds from its arguments and constants, but none that
// it computes from stored data.
func (c *Command) Later() (keys [][]byte) {
	switch hasOneRound := !c.MayLearn && !c.NeedsKeys() && !c.Counts(); {
	case hasOneRound:
		return nil
	case c.isAlone() && c.plan.script != nil:
		return c.plan.script.reach(c.plan.keys, c.plan.args)
	}
	for _, args := range c.queue {
		keys = append(keys, c.env.reach(args)...)
	}
	return keys
}

// reach returns the keys that a command of a transaction may use.
func (e *Env) reach(args [][]byte) [][]byte {
	var q queued
	if descriptor.Named(args[0]).Does(descriptor.Script) && q.fill(e, args) == nil && q.script != nil {
		return q.script.reach(q.keys, q.argv)
	}
	return keysOf(args)
}

// reach returns the declared keys of a call, followed by those that it is known to derive.
func (s *script) reach(declared, argv [][]byte) [][]byte {
	if s.derived == nil {
		return declared
	}
	keys, room := slices.Clip(declared), maxDerivedBytes
	s.derived.EachKey(nil, declared, argv, func(key []byte) {
		if room -= len(key) + derivedKeyOverhead; room >= 0 && !bytes.Contains(key, []byte(scriptkeys.Unknown)) {
			keys = append(keys, bytes.Clone(key))
		}
	})
	return keys
}

// A short call can derive many keys, and each takes memory until the reply.
const (
	maxDerivedBytes    = 256 << 10
	derivedKeyOverhead = 64
)

// derivedKeysOf analyzes a script. It returns nil unless the script uses a key outside KEYS.
func derivedKeysOf(text []byte) *scriptkeys.Script {
	s := scriptkeys.Analyze(text, func(args [][]byte) ([][]byte, bool) {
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
