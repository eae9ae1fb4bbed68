package rules

// Change has true for the rules of membership changes that are switched off.
type Change struct {
	Half   bool // two of four records confirm an admission while the joiner is empty
	Resume bool // readmit an intact master whose refill lacks sources
	Cancel bool // that cancels the removal
}
