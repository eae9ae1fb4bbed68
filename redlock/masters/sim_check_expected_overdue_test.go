package masters

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/duel"
	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register/acceptor"
)

// This file recognizes and reproduces the expected failures in which an extension is missed or delayed.

// observeExtension follows a call on a master, for unextendedEnd. The proxy also extends a late grant.
func (s *sim) observeExtension(g *simMessage, v *verdict) {
	table := g.call.Table
	if _, round := g.call.Round(); !round || !v.applied || !v.mine || !table.Mine.Renews(table.Token, true) {
		return
	}
	for _, c := range s.clients {
		if string(c.token) == string(table.Token) {
			c.extendedOn.Set(g.link.master.index)
		}
	}
}

// unextendedEnd returns when the client's lock loses its quorum, if that is early because one of
// the remaining copies has missed an extension that another has got. Otherwise it returns 0.
func (c *simClient) unextendedEnd() time.Duration {
	type lockCopy struct {
		ends     time.Duration
		extended bool
	}
	var copies []lockCopy
	members := c.s.members()
	for _, m := range members {
		if token, ttl := m.lockAt(simKey); string(token) == string(c.token) {
			copies = append(copies, lockCopy{c.s.now + millis(int(ttl)), c.extendedOn.Has(m.index)})
		}
	}
	quorum := len(members)/2 + 1
	if len(copies) < quorum {
		return 0
	}
	slices.SortStableFunc(copies, func(a, b lockCopy) int { return cmp.Compare(a.ends, b.ends) })
	deciding, longest := copies[len(copies)-quorum], copies[len(copies)-1]
	endsEarly := deciding.ends < c.visible && c.visible <= longest.ends
	missedExtension := longest.extended && !deciding.extended
	if !endsEarly || !missedExtension {
		return 0
	}
	return deciding.ends
}

// expectUnextendedCopy follows the read of the client's own token. It recognizes
// [expected.UnextendedCopy], and ends the client's claim together with its quorum.
func (c *simClient) expectUnextendedCopy(quorumEnds time.Duration) {
	if quorumEnds != 0 {
		c.s.expectFailure(expected.UnextendedCopy, string(simKey))
		c.until = min(c.until, quorumEnds)
	}
}

// readsUnextendedCopy has m0 miss an extension, and a release reach only m2 before its proxy dies.
// The client then reads its token through the other proxy, and counts on the extended TTL.
func readsUnextendedCopy(s *sim, grantedAgain *bool) {
	client, acquire, extend := newSimClient(s, 0), s.acquire("a"), s.extend("a")
	client.token, s.clients = []byte("a"), []*simClient{client}
	acquire.Absent.TTL = 1000
	s.lasts(3000)
	s.succeeds(10, 0, "the acquire", acquire)
	s.at(100, func() { s.cut(0, 0, never) })
	s.try(110, 0, extend, func() { client.visible = visibleUntil(s.now, extend.Mine.TTL) })
	s.at(120, func() { s.cut(0, 1, never) })
	s.try(130, 0, s.release("a"))
	s.at(140, s.proxies[0].die)
	s.at(200, func() {
		quorumEnds := client.unextendedEnd()
		s.ask(0, 1, readSwap(client.token), func(out *redlock.Outcome) {
			if out.Case == redlock.CaseMine {
				client.expectUnextendedCopy(quorumEnds)
			}
		})
	})
	s.try(1500, 1, s.acquire("rival"), func() { *grantedAgain = true })
}

func TestSimulatedUnextendedCopy(t *testing.T) {
	grantedAgain := false
	s := runSeed(1, func(c *simConfig) { c.stage(func(s *sim) { readsUnextendedCopy(s, &grantedAgain) }) })
	if wantOnlyFailure(t, s, expected.UnextendedCopy); !grantedAgain {
		t.Errorf("the lock has lasted for its extended TTL; if %q is fixed, delete it", expected.UnextendedCopy)
	}
}

// The copy on m0 ends early, and the one on m1 does not. A clock step can cause that too.
func TestUnextendedCopyNeedsAMissedExtension(t *testing.T) {
	for name, tt := range map[string]struct {
		extendedOn membership.Bitset
		want       bool
	}{
		"only the longer copy was extended": {0b10, true},
		"both copies were extended":         {0b11, false},
		"neither copy was extended":         {0b00, false},
	} {
		var recognized []bool
		runSeed(1, func(c *simConfig) {
			c.stage(func(s *sim) {
				s.at(100, func() {
					client := newSimClient(s, 0)
					client.token, client.visible, client.extendedOn = []byte("a"), s.now+time.Second, tt.extendedOn
					s.masters[0].set(string(simKey), client.token, 500)
					s.masters[1].set(string(simKey), client.token, 2000)
					recognized = append(recognized, client.unextendedEnd() != 0)
				})
			})
		})
		if !slices.Equal(recognized, []bool{tt.want}) {
			t.Errorf("%s: got %v, want %v", name, recognized, tt.want)
		}
	}
}

// notePromise follows a step in the register, for isOverdueAfterDuel.
func (m *simMaster) notePromise(g *simMessage, done bool) {
	s, step := m.s, g.call.Step
	if !s.slow.strict || !done || step.Kind != acceptor.Prepare {
		return
	}
	if s.slow.promises == nil {
		s.slow.promises = map[string][]duel.Promise{}
	}
	key := string(g.call.Table.Key)
	s.slow.promises[key] = append(s.slow.promises[key], duel.Promise{At: s.now, Ballot: duel.Ballot(step.Ballot)})
}

// isOverdueAfterDuel recognizes [expected.DuelingProxies] in the error of the client's extend.
func (c *simClient) isOverdueAfterDuel(extend redlock.Swap, err error) bool {
	// Between two promises, a proxy pauses, reads and prepares. Each round can wait for two writes to a disk.
	const slowestRound = 2 * slowestWrite * time.Millisecond
	longestSilence := c.s.cfg.times().Duel(slowestRound) + 2*slowestRound
	if err == nil || !strings.Contains(err.Error(), "its lock may have a new holder") {
		return false
	}
	command := duel.Command{Sent: c.sent, Answered: c.s.now}
	for k := range extend.Keys() {
		if duel.Delayed(command, c.s.slow.promises[string(extend.Part(k).Key)], longestSilence) {
			return true
		}
	}
	return false
}

func TestSimulatedDuelDelaysAnExtend(t *testing.T) {
	s := runSeed(123784267, func(c *simConfig) {
		c.onlySlow(slowFaults["disks"])
		c.several = true
	})
	wantOnlyFailure(t, s, expected.DuelingProxies)
}
