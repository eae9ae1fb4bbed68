package proxy

import "time"

// Error texts and limits of the internal packages, as clients see them.
const (
	errElsewhere    = "ERR redlock-proxy: locks are on the Redis of --data, or migrating; complete REDLOCK MOVE MASTERS before using this command"
	errExecAborted  = "EXECABORT Transaction discarded because of previous errors."
	lookAgain       = time.Second
	errNotPlain     = "WRONGTYPE the key holds a collection; use another key for REDLOCK LOCK, FENCE and KEEP"
	errNotHeld      = "ERR the token does not hold this lock: acquire it first with REDLOCK LOCK key token ttl-ms"
	errWatchUnknown = "NOQUORUM the transaction was not run: its WATCH had no quorum; retry from WATCH"
	errWatchLarge   = "EXECABORT Transaction discarded because of: a watched key holds more than 16 KiB; nothing was changed"
	errWatchMany    = "ERR redlock-proxy: a connection may watch at most 64 keys of up to 16 KiB; no key was added"
	maxWatched      = 64
	maxWatchedSize  = 16 << 10
)
