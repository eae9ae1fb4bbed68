package keystore

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
)

// allowForDistance lengthens the TTLs that some steps gave, and lets their replies be as much
// later. The allowance is stored as part of the TTL, so every proxy and release honors it.
func (g *group) allowForDistance(results []register.Result) {
	longest := int64(0)
	for i := range results {
		if r := &results[i]; r.Write && !redlock.IsForever(r.TTL) {
			r.Allowance = g.s.q.Allowance(r.TTL)
			longest = max(longest, r.Allowance)
		}
	}
	if longest > 0 {
		g.Keys.PadGiven(longest)
	}
}
