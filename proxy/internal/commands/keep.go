package commands

import (
	"time"

	"redlock-proxy/redlock/keyspace"
)

// What the lease of REDLOCK KEEP may be, in milliseconds.
const (
	shortestLease = 1000
	longestLease  = 24 * 3600 * 1000
)

const (
	errLease    = "ERR the lease must be from 1000 to 86400000 milliseconds (one day)"
	errKeepWait = "ERR syntax error: REDLOCK KEEP key token lease-ms [WAIT ms]; WAIT must be at least 1 ms and shorter than the lease"
)

// Keep fills c from REDLOCK KEEP key token lease-ms [WAIT ms]: with the extend that renews
// the lock. wait is 0 if none is given. See [Env.Parse], too.
func (e *Env) Keep(c *Command, args [][]byte, db int) (lease, wait time.Duration, errText string) {
	c.reset(e, db)
	ms, ok := keyspace.ParseInt(args[4])
	if !ok || ms < shortestLease || ms > longestLease {
		return 0, 0, errLease
	}
	if len(args) > 5 {
		n, ok := parseWait(args[5:])
		if !ok || n < 1 || n >= ms {
			return 0, 0, errKeepWait
		}
		wait = time.Duration(n) * time.Millisecond
	}
	errText = e.Parse(c, [][]byte{[]byte("SET"), args[2], args[3], []byte("IFEQ"), args[3], []byte("PX"), args[4]}, db)
	return time.Duration(ms) * time.Millisecond, wait, errText
}
