package lockuse

import (
	"redlock-proxy/internal/descriptor"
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

// StepOf judges a command other than a script. watched says that the command is in a transaction
// that watches its key. Of the collections, only a hash holds locks without a script.
func StepOf(d *descriptor.Descriptor, args [][]byte, watched bool) Step {
	switch e := effectOf(d, args); {
	case e == creates|expires:
		return Locks
	case e&(creates|createsField) != 0, watched && e == writes|expires:
		return Claims
	case e == expires, e&deletes != 0 && (d.Does(descriptor.Deletes) || d.In("hash")):
		return Follows
	}
	return NoStep
}

// StepOfScript judges a script by the commands that it names.
func StepOfScript(text []byte, keysOf scriptkeys.KeysOf) Step {
	var all effect
	for _, literal := range scriptkeys.Analyze(text, keysOf).Literals {
		all |= effectOf(descriptor.Named([]byte(literal)), nil) | effectOfSet([][]byte{[]byte(literal)})&^writes
	}
	switch {
	case all&readsOwner != 0 && (all&deletes != 0 || all&(expires|writes) == expires), all&(deletes|writes|creates) == deletes:
		return Follows
	case all&(creates|createsField) != 0, all&(reads|writes|expires) == reads|writes|expires:
		return Claims
	}
	return NoStep
}
