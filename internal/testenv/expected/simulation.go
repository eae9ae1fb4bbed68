package expected

// OvertakenAcquire means that a release missed one master, and found a rival's copy on another.
// The acquire then reached that master before its deadline, so the released lock had a majority again.
const OvertakenAcquire Failure = "overtaken acquire"

const ShortLease Failure = "short lease"
const FrozenMajority Failure = "frozen majority"
const DeleteInChange Failure = "delete in a membership change"
const AmbiguousRelease Failure = "ambiguous release"
