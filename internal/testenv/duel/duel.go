// Package duel recognizes proxies that keep outbidding each other for a key in the register.
// The simulation and the torture run require this evidence for the expected failure DuelingProxies.
package duel

import (
	"cmp"
	"slices"
	"time"
)

const (
	// leastOutbids distinguishes a duel from a command that loses a round or two.
	leastOutbids = 6

	// mostBallots limits the attempts of each proxy. An attempt takes at least a round trip, and the
	// guarantee allows a TTL of 100, so a longer duel could take half a lease on any network.
	mostBallots = 50
)

// Ballot has the fields of the register's ballot, which this layer cannot import.
type Ballot struct {
	Time  int64
	Proxy uint64
}

// Promise is one master's promise of a ballot. The ballot can belong to a client's command or to a repair.
type Promise struct {
	At     time.Duration
	Ballot Ballot
}

// Command is the time during which a client waited for a reply.
type Command struct {
	Sent, Answered time.Duration
}

// Delayed reports whether the promises for one key show a duel during the whole command.
// A command that waits for longestSilence without any promise has another problem.
func Delayed(c Command, promises []Promise, longestSilence time.Duration) bool {
	var ballots []Ballot
	times := []time.Duration{c.Sent, c.Answered}
	for _, p := range promises {
		if c.Sent <= p.At && p.At <= c.Answered {
			ballots, times = append(ballots, p.Ballot), append(times, p.At)
		}
	}
	outbids, most := countBallots(ballots)
	return outbids >= leastOutbids && most <= mostBallots && longestGap(times) < longestSilence
}

// countBallots returns how many distinct ballots follow one of another proxy, and the most that one proxy has.
func countBallots(ballots []Ballot) (outbids, most int) {
	slices.SortFunc(ballots, func(a, b Ballot) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Proxy, b.Proxy))
	})
	ballots = slices.Compact(ballots)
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
