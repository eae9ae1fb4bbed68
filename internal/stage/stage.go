// Package stage names the steps from record format 3 to the unified keyspace of format 4.
package stage

// Stage is how far a database has been upgraded. It only grows.
type Stage uint8

const (
	// Split is format 3: string locks and the register are separate stores.
	Split Stage = iota
	// Draining means that format 4 is recorded, but commands begun under Split may still
	// run. New commands follow the rules of format 4, and wait if they need the register.
	Draining
	// Converting means that keys may be frozen, but a group written under Split can still
	// hold tagged keys that are not.
	Converting
	// Unified means that every key in the register is frozen.
	Unified
)
