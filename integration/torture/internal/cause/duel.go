package cause

import (
	"maps"
	"slices"
	"time"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/redlock/register/acceptor"
)

const (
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
func (e Evidence) promisesDuring(op ledger.Op) (ballots []acceptor.Ballot, times []time.Duration) {
	promised := map[acceptor.Ballot]bool{}
	for _, w := range slices.Concat(e.Writes...) {
		if w.At < op.Sent || w.At > op.Arrived || !startsWith([]ledger.Write{w}, "HSET", e.Key, "promised") {
			continue
		}
		if ballot, ok := acceptor.ParseBallot(w.Args[3]); ok {
			promised[ballot] = true
			times = append(times, w.At)
		}
	}
	return slices.SortedFunc(maps.Keys(promised), acceptor.Ballot.Compare), times
}

// countBallots returns how many ballots follow one of another proxy, and the most that one proxy has.
func countBallots(ballots []acceptor.Ballot) (outbids, most int) {
	byProxy := map[uint64]int{}
	for i, ballot := range ballots {
		if i > 0 && ballot.Proxy != ballots[i-1].Proxy {
			outbids++
		}
		byProxy[ballot.Proxy]++
		most = max(most, byProxy[ballot.Proxy])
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
