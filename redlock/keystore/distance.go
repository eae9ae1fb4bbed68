package keystore

import (
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
)

// allowForDistance lengthens the TTLs that some steps gave, and lets their replies be as much
// later. The allowance is stored as part of the TTL, so every proxy and release honors it.
// A step may ask for more in its result.
func (g *group) allowForDistance(results []register.Result, size int) {
	longest := int64(0)
	for i := range results {
		if r := &results[i]; r.Write && !redlock.IsForever(r.TTL) && r.Reply != (padded{}) {
			r.Allowance = g.s.q.Allowance(r.TTL) + min(r.Allowance+g.transferTime(size), r.TTL/10)
			longest = max(longest, r.Allowance)
		}
	}
	if longest > 0 {
		g.Keys.PadGiven(longest)
	}
}

// allowForTransit lets the masters count the time that a write spends in transit. The expiries
// that it sets lose that time too, so they get a padding for the round trip and a margin for delays.
func (g *group) allowForTransit(results []register.Result, reserved bool) {
	pad, margin := g.view.Transit.Milliseconds(), int64(0)
	if g.s.r.Off.Transit {
		pad = 0
	}
	shortest := g.Keys.PadNew(pad)
	switch {
	case shortest == 0 && reserved: // a key that a transaction has renamed has no slack left
	case g.adopted: // an adopted lock has only the 2 ms by which a default grace exceeds its copies' padding
		shortest, margin = 0, min(max(g.s.q.Grace(adoptedTTL)-redlock.Padding, 0), 2)
	default:
		margin = g.s.margin(shortest)
	}
	for i := range results {
		r := &results[i]
		if r.Carries = true; !redlock.IsForever(shortest) {
			r.Padded, r.Margin = true, time.Duration(min(margin, g.s.margin(r.TTL)))*time.Millisecond
		}
	}
}

// margin is how many milliseconds of its slack a new TTL may lose in transit.
func (s *Store) margin(ttl int64) int64 { return s.q.Slack(ttl).Milliseconds() / 4 }

// padding is how many milliseconds of a stored TTL may stand for the round trip. The next command
// does not always find them used up, and must not see more than the client asked for.
func (s *Store) padding(ttl int64) int64 {
	trip := s.q.RoundTrip().Milliseconds()
	return trip + trip/8 + min(s.q.Allowance(ttl-2*trip), 2*trip) // other proxies measure a little differently
}

// padded is the reply of a step whose TTLs already include its allowance.
type padded struct{}

// renewalAllowance is the allowance for a TTL that is set again. It may exceed a round, because
// the reply waits for all of its groups, and each of them for other proxies.
func (g *group) renewalAllowance(ttl int64, wanted time.Duration) int64 {
	contended := min((wanted - g.s.q.Slack(ttl)).Milliseconds(), ttl/2)
	return max(g.s.q.AllowanceFor(ttl, wanted), contended) + min(g.transferTime(max(g.size, g.Keys.Size())), ttl/10)
}

const (
	largeGroup    = 128 << 10 // encoded bytes
	bytesPerMilli = 2 << 10   // a low estimate, which includes decoding and encoding
)

// fanOutTime is how many milliseconds longer a transaction may take to write to so many groups.
func fanOutTime(groups int) int64 { return int64(max(groups-maxBatchGroups, 0)) }

// transferTime is how many milliseconds longer the rounds of a large group may take.
func (g *group) transferTime(size int) int64 {
	if !g.view.Unified || size < largeGroup {
		return 0
	}
	return min(int64(size/bytesPerMilli), g.s.times.Transfer().Milliseconds())
}
