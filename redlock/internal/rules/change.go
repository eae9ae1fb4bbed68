package rules

// Change has true for the rules of membership changes that are switched off.
type Change struct {
	Half     bool // two of four records confirm an admission while the joiner is empty
	Seal     bool // the master that leaves four stands in for one that failed
	Order    bool // such a change goes to the first remaining master before any other
	Resume   bool // readmit an intact master whose refill lacks sources
	Cancel   bool // that cancels the removal
	AddFirst bool // a working master stays until its replacement votes
	Pair     bool // the other two masters can remove it alone
	Witness  bool // so the joiner votes only beside one of them

	Displaced bool // remember a server that another has replaced at its address
}
