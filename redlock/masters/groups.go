package masters

import (
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/keyspace"
)

// newRegister returns a register whose values are groups of keys.
func newRegister(q *redlock.Quorum) *register.Register {
	r := register.New(q)
	r.Life = func(value []byte, age time.Duration) int64 {
		keys, err := keyspace.Decode(nil, value, age, q.Grace)
		if err != nil {
			return redlock.Forever // never collect a value in an unknown format
		}
		return keys.Life()
	}
	return r
}
