package masters

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
)

// This file recognizes expected failures by their causes, and has a scene for each that must fail.

// failureCounts has a number of findings for each expected failure.
type failureCounts map[expected.Failure]int

func (c *failureCounts) add(f expected.Failure, n int) {
	if *c == nil {
		*c = failureCounts{}
	}
	(*c)[f] += n
}

// failureRates are the accepted averages per 1,000 schedules, a little above those of the worst fault.
var failureRates = failureCounts{
	expected.DividedZones: 800, expected.OrphanedAttempt: 1000, expected.FrozenMajority: 60, expected.DeleteInChange: 40, expected.AmbiguousRelease: 20,
	expected.ShortLease: 15, expected.LateCompletion: 3, expected.UnpinnedGrant: 3, expected.LateCopy: 1, expected.ForgottenExpiry: 1, expected.LateAcquire: 1,
	expected.WithdrawnVote: 50, expected.RestartedVote: 4, expected.ErasedVote: 1,
	expected.ForgottenCounter: 1, expected.AdoptedLeftover: 1, expected.OvertakenGrant: 1, expected.ReplacedSource: 1,
	expected.OrphanedDiscard: 1, expected.SummedAttempts: 1, expected.YieldedGrant: 2, expected.PinnedContender: 1, expected.SparedContender: 1,
	expected.TiedContender: 8, expected.FrozenContenders: 4, expected.StackedPlaceholders: 1, expected.SplitDelete: 1, expected.StuckCopy: 1,
}

// higherFailureRates are for tests whose workloads all meet a failure. One long cut affects about
// seven keys, so the rate leaves room for more variance than ceilingOf assumes.
var higherFailureRates = map[string]failureCounts{
	"TestSimulationOfOneFaultWithSimpleLocks/zones_cut": {expected.DividedZones: 1800},
}

// overCeiling describes the failures that n schedules of a test found too often.
func (c *failureCounts) overCeiling(test string, n int) (excess []string) {
	for f, got := range *c {
		if most := ceilingOf(max(failureRates[f], higherFailureRates[test][f]), n); got > most {
			excess = append(excess, fmt.Sprintf("%d schedules found %q %d times, want at most %d", n, f, got, most))
		}
	}
	return excess
}

// expectFailure counts a finding whose cause the caller has established.
func (s *sim) expectFailure(f expected.Failure, key string) {
	s.note("EXPECTED FAILURE, %s: %s", f, key)
	if s.count.failures.add(f, 1); *simStrict || s.cfg.consensus == consensusOnAll {
		s.fault("%s: %s", f, key)
	}
}

// noteWatermark records a watermark, in milliseconds, that the proxy has read, raised or heard of.
func (p *simProxy) noteWatermark(ttl int64) {
	p.watermark = max(p.watermark, p.s.now+millis(int(ttl)))
}

// endForgottenLocks follows a delayed restart, and gives up the locks lost to [expected.ForgottenExpiry].
func (s *sim) endForgottenLocks() {
	for _, b := range s.bystanders {
		if b.token != "" && s.expiryForgotten([]byte(b.key), b.token, b.until) {
			s.expectFailure(expected.ForgottenExpiry, b.key)
			b.token = ""
		}
	}
	for _, c := range s.clients {
		if key := c.over(readSwap(c.token)).Key; s.expiryForgotten(key, string(c.token), c.until) {
			s.expectFailure(expected.ForgottenExpiry, string(key))
			c.until = s.now
		}
	}
}

// expiryForgotten reports whether all masters have lost a held lock and the watermark that covered
// it, and no living proxy has received that watermark.
func (s *sim) expiryForgotten(key []byte, token string, until time.Duration) bool {
	covered := func(m *simMaster) bool { return m.forgot >= until }
	kept := func(m *simMaster) bool { return !m.lacksData || s.now+millis(int(m.horizonTTL())) >= until }
	received := func(p *simProxy) bool { return !p.dead && p.watermark >= until }
	return s.now < until && s.copiesOf(key, token) == 0 && slices.ContainsFunc(s.members(), covered) &&
		!slices.ContainsFunc(s.members(), kept) && !slices.ContainsFunc(s.proxies, received)
}

// loseAllAfterGrant empties all masters and kills the granting proxy, some milliseconds after a grant.
// A rival later asks the surviving proxy for the lock.
func loseAllAfterGrant(ms int, granted func()) func(*sim) {
	return func(s *sim) {
		holder := newSimClient(s, 0)
		holder.token, s.clients = []byte("a"), []*simClient{holder}
		s.lasts(20_000)
		s.try(2500, 0, s.acquireForLong("a"), func() {
			holder.entitle(s.now, s.now, lastTTL, "acquire")
			s.at(ms, func() {
				s.proxies[0].die()
				for _, m := range s.masters {
					m.lose(m.restartEmpty)
				}
			})
		})
		s.try(20_000, 1, s.acquire("rival"), granted)
	}
}

// The surviving proxy is cut off from before the grant until after the loss.
func TestSimulatedForgottenExpiry(t *testing.T) {
	inBothFormats(t, func(t *testing.T, format simFormat) {
		granted := false
		s := format.run(1, func(c *simConfig) {
			c.stage(func(s *sim) {
				loseAllAfterGrant(50, func() { granted = true })(s)
				s.at(2490, func() {
					for _, l := range s.proxies[1].links {
						l.blocked = s.now + millis(100)
					}
				})
			})
		})
		if report(t, 1, s); !granted || !maps.Equal(s.count.failures, failureCounts{expected.ForgottenExpiry: 1}) {
			t.Errorf("got a second holder %v and %v; delete the entry if it is fixed", granted, s.count.failures)
		}
	})
}

// observeAttempt follows the last attempt of each client, to recognize [expected.UnpinnedGrant].
func (s *sim) observeAttempt(g *simMessage, v *verdict) {
	table := g.call.Table
	_, round := g.call.Round()
	for _, c := range s.clients {
		switch a := &c.lastAttempt; {
		case round && table.Absent.Effect == redlock.Set && string(table.Absent.Value) == string(c.token):
			if a.id != table.Absent.ID || a.token != string(c.token) { // without IDs, retries look like one attempt
				*a = attemptLog{token: string(c.token), id: table.Absent.ID, proxy: g.link.proxy, need: len(s.members())/2 + 1}
			}
			a.offered(g, v.before.Kind, v)
		case !round && string(table.Token) == a.token && (table.ID == a.id || a.id == 0) && table.Mine.Effect == redlock.Delete:
			if a.removed(g); a.seen && c.holds() && (c.readsUnpinnedGrant(a.id) || v.applied && c.readSummedAttempts()) {
				c.until = s.now
			}
		}
	}
}

// readsUnpinnedGrant notes that the client has read its own grant without an ID, and reports whether its proxy gave way.
func (c *simClient) readsUnpinnedGrant(id redlock.GrantID) bool {
	a := &c.lastAttempt
	if a.seen = id == 0 && a.id == 0 && a.token == string(c.token) && c.s.cfg.tokens == uniqueTokens; !a.seen || !a.gaveWayUnheard() {
		return false
	}
	c.s.expectFailure(expected.UnpinnedGrant, string(simKey))
	return true
}

// releaseLog is where the release of a token without a grant ID was executed.
type releaseLog struct {
	passed    membership.Bitset
	overtaken bool // one of those masters stored the acquire afterwards
	messages  []*simMessage
}

// observeRelease follows a call on a master, for acquiredAfterRelease.
func (s *sim) observeRelease(g *simMessage, v *verdict) {
	if _, round := g.call.Round(); !round || !s.cfg.unique {
		return
	}
	table, logs := g.call.Table, s.end.releases
	if r := logs[string(table.Token)]; table.Mine.Effect == redlock.Delete {
		logs[string(table.Token)] = releaseLog{r.passed | 1<<g.link.index, r.overtaken, append(r.messages, g)}
	} else if r = logs[string(table.Absent.Value)]; table.Absent.Effect == redlock.Set && v.applied && r.passed.Has(g.link.index) {
		logs[string(table.Absent.Value)] = releaseLog{r.passed, true, r.messages}
	}
}

// acquiredAfterRelease recognizes [expected.LateAcquire] without grant IDs. No single fault may cause it.
func (s *sim) acquiredAfterRelease(token string) bool {
	r := s.end.releases[token]
	return s.one == nil && r.overtaken && countOf(r.passed) < len(s.members()) && !missedMasterWasBack(r.messages, r.passed)
}

// missedMasterWasBack reports whether a master that missed a release was back before the last answer.
// [expected.LateAcquire] does not cover that, because the proxy must repeat the release there.
func missedMasterWasBack(release []*simMessage, passed membership.Bitset) bool {
	for _, g := range release {
		for _, l := range g.link.proxy.links {
			if !passed.Has(l.index) && slices.ContainsFunc(l.regained, func(at time.Duration) bool { return g.at <= at && at < g.heardAt }) {
				return true
			}
		}
	}
	return false
}

func TestSimulatedLateAcquire(t *testing.T) {
	copies := 0
	s := format4.run(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			s.at(90, func() { s.block(0, 1, 300); s.cut(1, 2, never) })
			s.try(100, 0, s.acquireForLong("a"))
			s.try(150, 1, s.release("a"), func() { s.at(400, func() { copies = s.copiesOf(simKey, "a") }) })
			s.lasts(2000)
		})
		c.unique = true
	})
	if report(t, 1, s); copies < 2 || !s.acquiredAfterRelease("a") {
		t.Errorf("got %d copies of the released lock and %+v; delete the entry if it is fixed", copies, s.end.releases)
	}
}
