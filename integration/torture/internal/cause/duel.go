package cause

import (
	"maps"
	"slices"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

const (
	// ballotTimeDigits is the length of the time in a stored ballot. The ID of its proxy follows.
	ballotTimeDigits = 16

	// leastOutbids distinguishes a duel from a command that loses a round or two.
	leastOutbids = 6

	// mostBallots limits the attempts of each proxy. An attempt takes at least a round trip, and the
	// guarantee allows a TTL of 100, so a longer duel could take half a lease on any network.
	mostBallots = 50

	// longestSilence is the proxies' timeout. A command that waits so long for one round has another problem.
	longestSilence = time.Second
)

// IsDuel reports whether a finding is a slow but successful reply, during all of which proxies outbid
// each other in the register. A rival's ballot can belong to a client's command or to a repair.
func IsDuel(f ledger.Finding, e Evidence) bool {
	if f.Kind != ledger.Slow || !f.Op.Answered() {
		return false
	}
	ballots, times := e.promisesDuring(f.Op)
	outbids, most := countBallots(ballots)
	return outbids >= leastOutbids && most <= mostBallots && longestGap(append(times, f.Op.Sent, f.Op.Arrived)) < longestSilence
}

// promisesDuring returns the distinct ballots that masters promised for the key during a command,
// in ascending order, and the times of all these promises.
func (e Evidence) promisesDuring(op ledger.Op) (ballots []string, times []time.Duration) {
	promised := map[string]bool{}
	for _, w := range slices.Concat(e.Writes...) {
		if op.Sent <= w.At && w.At <= op.Arrived && startsWith([]ledger.Write{w}, "HSET", e.Key, "promised") {
			promised[w.Args[3]] = true
			times = append(times, w.At)
		}
	}
	return slices.Sorted(maps.Keys(promised)), times
}

// countBallots returns how many ballots follow one of another proxy, and the most that one proxy has.
func countBallots(ballots []string) (outbids, most int) {
	byProxy, previous := map[string]int{}, ""
	for _, ballot := range ballots {
		proxy := ballot[min(ballotTimeDigits, len(ballot)):]
		if previous != "" && proxy != previous {
			outbids++
		}
		byProxy[proxy]++
		most, previous = max(most, byProxy[proxy]), proxy
	}
	return outbids, most
}

func longestGap(times []time.Duration) (longest time.Duration) {
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		longest = max(longest, times[i]-times[i-1])
	}
	return longest
}
