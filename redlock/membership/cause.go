package membership

// Cause is why a master has no vote, or not on everything. What is said about it and
// what to do follow from it, and a change of it is what the log tells.
type Cause uint8

// The causes.
const (
	NoCause Cause = iota
	Pending       // a connection is being opened, or has just been: more is known in a moment

	// There is no connection.
	NothingListens // the port is closed
	UnknownName    // the name service does not know its name
	Silent         // it hangs, or it or its network is gone

	// The server is not what it should be, or does not let us in.
	NoPassword    // it asks for one, and there is none
	WrongPassword // it refuses the user or the password
	NoRights      // the user may do too little
	Untrusted     // the certificate of one side is not trusted by the other
	NoTLS         // one side speaks TLS and the other does not
	Replica       // it follows another server
	Loading       // it is reading its data
	Unfit         // something else, which the reason tells

	// It is well, and has no vote yet.
	Waits          // for other masters
	FirstStart     // for all masters to be there
	HoldsKeys      // for an operator: nobody knows whose keys it has
	Resynchronises // it may have lost locks, and is given those of the others
	Outwaits       // there are too few others, so the locks it may have lost have to end
	Uncertain      // as before, but nobody knows when they end

	// The records of the quorum speak against it.
	SameServer  // another address leads to it, too
	OtherQuorum // it belongs to another quorum, or nobody can tell to which
	NewerProxy  // it is kept by proxies of a newer version
	Displaced   // another server has its place
	Leaving     // an operator took it out, and has not finished
	NoMember    // it is in --masters only

	// It votes, but not on everything; the reason has Redis's own words.
	RefusesLocks  // it stores nothing new: its memory is full
	RefusesWrites // it changes nothing: no extend and no release either

	Stalled // it has no vote, and its recovery makes no progress

	Uncounted // it is admitted, but its replies are late or fail

	HangsUp // it accepts connections and closes them, as a relay in front of a stopped server does

	WrongName // it has no record of this quorum, but a master has that of a quorum with another name

	ChecksBackend // it is empty, and the bootstrap waits to learn whether the data backend has locks
)

// Way is how a master that may have lost locks came to vote again.
type Way uint8

// The ways. Zero is none.
const (
	Persisted      Way = iota + 1 // it persists every write and kept its record
	Resynchronised                // it was given the locks of its peers
	Outwaited                     // every lock that it may have forgotten has ended
	ByOperator                    // REDLOCK ADMIT
	Ways
)

// String is the way in a word.
func (w Way) String() string {
	return [...]string{"none", "persisted", "resynchronised", "outwaited", "operator"}[w]
}
