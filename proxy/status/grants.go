package status

import (
	"time"

	"redlock-proxy/internal/grants"
)

// maxTTL, in milliseconds, keeps an expiry within the range of a Duration.
const maxTTL = 1 << 40

// grantsOf returns the table that the quorums of locks use, or a new one.
func grantsOf(locks Locks) *grants.Table {
	if shared, ok := locks.(interface{ Grants() *grants.Table }); ok {
		return shared.Grants()
	}
	return grants.New()
}

func expiry(from time.Duration, ttl int64) time.Duration {
	return from + time.Duration(min(ttl, maxTTL))*time.Millisecond
}
