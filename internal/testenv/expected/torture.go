package expected

// The expected failures that were found on real servers.
const (
	// ReadInSplit: contenders split the votes of two masters while the third was absent. A read
	// that was pipelined after an acquire saw the split, and failed instead of being repeated.
	ReadInSplit Failure = "read in a split vote"

	// OrphanedAttempt: a proxy and a master failed together, and an acquire in flight left its copy
	// on only one of the other masters. The surviving proxy cannot tell whether it was granted.
	OrphanedAttempt Failure = "orphaned attempt"

	// AcquireInChange: a membership change voided the votes of an acquire. A read was pipelined
	// after the acquire, so it was rolled back and failed instead of being repeated.
	AcquireInChange Failure = "pipelined acquire in a membership change"
)
