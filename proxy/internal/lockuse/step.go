package lockuse

import (
	"strings"

	"redlock-proxy/proxy/internal/scriptkeys"
)

// Step is the part that a command can play in the life of a lock. The proxy, which cannot see
// inside a forwarded script, uses it to notice unprotected locks.
type Step uint8

// The steps.
const (
	NoStep  Step = iota
	Locks        // this alone shows a lock
	Claims       // acquires a lock, or creates data; a Follows on the same key decides
	Follows      // releases or extends a lock, or does the same to data
)

// StepOf judges a command other than a script. name is in lower case, and watched says that the
// command is in a transaction that watches its key.
func StepOf(name []byte, args [][]byte, watched bool) Step {
	switch string(name) {
	case "set":
		switch e := effectOfSet(args[min(3, len(args)):]); {
		case e == creates|expires:
			return Locks
		case e == creates, watched && e&expires != 0:
			return Claims
		}
	case "setex", "psetex":
		if watched {
			return Claims
		}
	case "setnx", "hsetnx":
		return Claims
	case "del", "unlink", "hdel", "delex", "delifeq", "expire", "pexpire", "expireat", "pexpireat":
		return Follows
	}
	return NoStep
}

// StepOfScript judges a script by the commands that it names.
func StepOfScript(text []byte, keysOf scriptkeys.KeysOf) Step {
	var all effect
	for _, literal := range scriptkeys.Analyze(text, keysOf).Literals {
		all |= effectOf(strings.ToLower(literal), nil) | effectOfSet([][]byte{[]byte(literal)})&^writes
	}
	switch {
	case all&readsOwner != 0 && (all&deletes != 0 || all&(expires|writes) == expires), all&(deletes|writes|creates) == deletes:
		return Follows
	case all&(creates|createsField) != 0, all&(reads|writes|expires) == reads|writes|expires:
		return Claims
	}
	return NoStep
}
