// Package expected is the one list of product bugs that the checks find and that are not fixed yet.
//
// An expected failure is not an accepted limit. A check may attribute a finding to an entry only
// with evidence of the entry's cause on the same key; any other finding fails the check. Each entry
// has a scene in the gate that must fail, so a fix must delete the entry.
package expected

// Failure names an open bug.
type Failure string

// The expected failures. docs/limits.md describes their effects.
const (
	// BareMajority: a master refused a grant because it still had a rival's copy, and one of the
	// granting masters failed before the missing copy was added.
	BareMajority Failure = "bare majority"

	// UnfinishedSplit: contenders split the vote, and each rolled back and reported the lock as held.
	UnfinishedSplit Failure = "unfinished split vote"

	// ForgottenExpiry: all masters lost their data, and a surviving proxy had not read the
	// expiry of a held lock, so it granted the lock again.
	ForgottenExpiry Failure = "forgotten expiry"
)
