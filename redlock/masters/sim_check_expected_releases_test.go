package masters

import (
	"bytes"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
)

// This file recognizes and reproduces two expected failures in which a release runs after it has timed out.

// releaseRace is what the masters have executed since a client's release got an error.
type releaseRace struct {
	token string
	key   *byte         // identifies the release's calls, as in sim.rounds
	at    time.Duration // when the client got the error

	read      membership.Bitset // have shown the token to a later read of that client
	overtaken membership.Bitset // those of them on which the release has then deleted it
	freed     bool              // the lock has lost its quorum to those deletes
	counted   bool
}

// noteFailedRelease takes the key of the failed operation itself, not a copy.
func (c *simClient) noteFailedRelease(key []byte) {
	c.failedRelease = releaseRace{token: string(c.token), key: &key[0], at: c.s.now}
}

// observeFailedRelease follows a call on a master, for expectOvertakenRelease.
func (s *sim) observeFailedRelease(g *simMessage, v *verdict) {
	if _, round := g.call.Round(); !round {
		return
	}
	table, master := g.call.Table, g.link.index
	for _, c := range s.clients {
		r := &c.failedRelease
		if r.key == nil {
			continue
		}
		isRead := string(table.Token) == r.token && !changes(table, redlock.Set, redlock.Expire, redlock.Delete)
		wasInFlight := &table.Key[0] == r.key && g.at < r.at
		switch {
		case isRead && v.mine && g.at >= r.at:
			r.read.Set(master)
		case wasInFlight && v.applied && string(v.before.Value) == r.token:
			r.overtaken |= r.read & (1 << master)
			left, quorum := s.copiesOf(table.Key, r.token), len(s.members())/2+1
			r.freed = r.freed || left < quorum && left+countOf(r.overtaken) >= quorum
			if c.holds() && c.expectOvertakenRelease() {
				c.until, c.visible = s.now, s.now
			}
		}
	}
}

// expectOvertakenRelease recognizes [expected.OvertakenRelease] for a client that takes itself for the holder.
func (c *simClient) expectOvertakenRelease() bool {
	r := &c.failedRelease
	if !r.freed || r.token != string(c.token) {
		return false
	}
	if !r.counted {
		r.counted = true
		c.s.expectFailure(expected.OvertakenRelease, string(simKey))
	}
	return true
}

// readOvertakesRelease has a release time out on stalled masters, which then execute a read through
// proxy 1 first. The client works on if it reads its token. afterError runs before that read.
func readOvertakesRelease(afterError func(*simClient)) *sim {
	return runSeed(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			holder, rival := newSimClient(s, 0), newSimClient(s, 1)
			holder.token, rival.token, s.clients = []byte("a"), []byte("rival"), []*simClient{holder, rival}
			release := s.release("a")
			release.Key = bytes.Clone(release.Key)
			// The masters refuse a late call, so the stall must end within the margin of that check.
			stall := s.cfg.times().Timeout() + millis(202)

			s.lasts(3000)
			s.succeeds(10, 0, "the acquire", s.acquireForLong("a"))
			s.at(100, func() {
				s.stallMasters(stall, 0, 1, 2)
				for master := range s.masters {
					s.proxies[0].links[master].busy = s.now + stall + time.Microsecond
				}
			})
			s.ask(millis(101), 0, release, func(out *redlock.Outcome) {
				if out.Err == nil {
					s.fault("the scene needs a release that times out, got %+v", out)
				}
				holder.noteFailedRelease(release.Key)
				afterError(holder)
				s.ask(0, 1, readSwap(holder.token), func(out *redlock.Outcome) {
					if out.Case == redlock.CaseMine {
						holder.entitle(s.now, millis(10), lastTTL, "own token read")
					}
				})
			})
			s.try(2500, 1, s.acquire("rival"), func() { rival.entitle(s.now, s.now, 100, "acquire") })
		})
		c.tokens = uniqueTokens
	})
}

func TestSimulatedOvertakenRelease(t *testing.T) {
	wantOnlyFailure(t, readOvertakesRelease(func(*simClient) {}), expected.OvertakenRelease)
}

// Each case changes one fact of the failing scene, so the second holder must be reported as a violation.
func TestOvertakenReleaseRejectsNearMisses(t *testing.T) {
	for name, change := range map[string]func(*simClient){
		"another command deletes the lock":    func(c *simClient) { c.failedRelease.key = new(byte) },
		"the release is sent after the error": func(c *simClient) { c.failedRelease.at = 0 },
		"the read is sent before the error":   func(c *simClient) { c.failedRelease.at += time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) { wantViolation(t, readOvertakesRelease(change), `but c0 holds "a"`) })
	}
}
