package acceptor

// A key that the register uses is frozen: it holds a record under its own name, so Redlock
// can neither create nor extend a lock there. At a group's name that is the group's record.
// At a tagged key it is a record without a value. Freezing moves a string into the record,
// where it stays until it expires or a compare-and-delete names it.

// Key is a tagged key of the group that a step names.
type Key struct {
	Name []byte
	Life int64 // for an Accept: milliseconds for which the key stays frozen, at least
	Cut  bool  // Life may shorten the freeze
}

// Copy is a master's copy of a string lock, frozen or not.
type Copy struct {
	Key     int  // 0 for the group's name, otherwise 1 + the index in [Step.Keys]
	Foreign bool // the key holds data that no proxy wrote; the fields below are zero
	Token   []byte
	ID      uint64
	Fence   int64
	TTL     int64 // milliseconds left, including padding
}
