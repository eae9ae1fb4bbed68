package cause

import (
	"slices"
	"time"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/duel"
	"redlock-proxy/redlock/register/acceptor"
)

// longestSilence is the proxies' timeout, so it is the longest time that one round can take.
const longestSilence = time.Second

// IsDuel reports whether a finding is a slow but successful reply, during all of which proxies outbid
// each other in the register.
func IsDuel(f ledger.Finding, e Evidence) bool {
	if f.Kind != ledger.Slow || !f.Op.Answered() {
		return false
	}
	return duel.Delayed(duel.Command{Sent: f.Op.Sent, Answered: f.Op.Arrived}, e.promises(), longestSilence)
}

// promises returns what the masters have promised for the key.
func (e Evidence) promises() (promises []duel.Promise) {
	for _, w := range slices.Concat(e.Writes...) {
		if !startsWith([]ledger.Write{w}, "HSET", e.Key, "promised") {
			continue
		}
		if ballot, ok := acceptor.ParseBallot(w.Args[3]); ok {
			promises = append(promises, duel.Promise{At: w.At, Ballot: duel.Ballot(ballot)})
		}
	}
	return promises
}
