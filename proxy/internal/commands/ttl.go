package commands

import (
	"strconv"

	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock/keyspace"
)

// lifetime is what [keyspace.Expiry.Lifetime] is, within what the proxy takes.
func (e *Env) lifetime(x *keyspace.Expiry, command string) (int64, *fault.Error) {
	ms, errText := x.Lifetime(command, e.Wall)
	if errText != "" {
		return 0, fault.Invalid(errText)
	}
	return ms, e.tooLong(ms)
}

// tooLong refuses a TTL that is longer than the proxy takes.
func (e *Env) tooLong(ttl int64) *fault.Error {
	if e.MaxTTL <= 0 || ttl <= e.MaxTTL {
		return nil
	}
	return fault.New(fault.Limit, "ERR TTL of "+strconv.FormatInt(ttl, 10)+
		" ms is longer than this proxy's --max-ttl of "+strconv.FormatInt(e.MaxTTL, 10)+" ms")
}
