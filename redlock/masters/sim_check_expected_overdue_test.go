package masters

import (
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock/register/acceptor"
)

// This file recognizes and reproduces the expected failures in which an extension is missed or delayed.

// unextendedEnd returns when the client's lock loses its quorum, if that is early because one of
// the remaining copies has missed an extension that another has got. Otherwise it returns 0.
func (c *simClient) unextendedEnd() time.Duration {
	var ends []time.Duration
	members := c.s.members()
	for _, m := range members {
		if token, ttl := m.lockAt(simKey); string(token) == string(c.token) {
			ends = append(ends, c.s.now+millis(int(ttl)))
		}
	}
	quorum := len(members)/2 + 1
	if len(ends) < quorum {
		return 0
	}
	slices.Sort(ends)
	quorumEnds, lastEnds := ends[len(ends)-quorum], ends[len(ends)-1]
	if quorumEnds >= c.visible || lastEnds < c.visible {
		return 0
	}
	return quorumEnds
}

// expectUnextendedCopy follows the read of the client's own token. It recognizes
// [expected.UnextendedCopy], and ends the client's claim together with its quorum.
func (c *simClient) expectUnextendedCopy(quorumEnds time.Duration) {
	if quorumEnds != 0 {
		c.s.expectFailure(expected.UnextendedCopy, string(simKey))
		c.until = min(c.until, quorumEnds)
	}
}

func TestSimulatedUnextendedCopy(t *testing.T) {
	wantOnlyFailure(t, format4.run(123784584, withRegisters), expected.UnextendedCopy)
}

// simPromise is a master's promise to a proxy that has prepared a key in the register.
type simPromise struct {
	at     time.Duration
	key    string
	ballot acceptor.Ballot
}

// notePromise follows a step in the register, for isOverdueAfterDuel.
func (m *simMaster) notePromise(g *simMessage, done bool) {
	if s, step := m.s, g.call.Step; s.slow.strict && done && step.Kind == acceptor.Prepare {
		s.slow.promises = append(s.slow.promises, simPromise{s.now, string(g.call.Table.Key), step.Ballot})
	}
}

// isOverdueAfterDuel recognizes [expected.DuelingProxies] in the error of the client's command.
func (c *simClient) isOverdueAfterDuel(err error) bool {
	// As in the torture run, this distinguishes a duel from a command that loses a round or two.
	const leastOutbids = 6
	if err == nil || !strings.Contains(err.Error(), "its lock may have a new holder") {
		return false
	}
	swap := c.over(readSwap(c.token))
	outbids := c.s.outbidsSince(c.sent, swap.Key)
	for _, part := range swap.And {
		outbids = max(outbids, c.s.outbidsSince(c.sent, part.Key))
	}
	return outbids >= leastOutbids
}

// outbidsSince counts the promised ballots of a key that follow one of another proxy.
func (s *sim) outbidsSince(since time.Duration, key []byte) (outbids int) {
	var ballots []acceptor.Ballot
	for _, p := range s.slow.promises {
		if p.at >= since && p.key == string(key) {
			ballots = append(ballots, p.ballot)
		}
	}
	slices.SortFunc(ballots, acceptor.Ballot.Compare)
	for i := 1; i < len(ballots); i++ {
		if ballots[i].Proxy != ballots[i-1].Proxy {
			outbids++
		}
	}
	return outbids
}

func TestSimulatedDuelDelaysAnExtend(t *testing.T) {
	s := format4.run(123784267, func(c *simConfig) {
		c.onlySlow(slowFaults["disks"])
		c.several = true
	})
	wantOnlyFailure(t, s, expected.DuelingProxies)
}
