package masters

import (
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
)

// This file recognizes [expected.RevokedGrant].

// noteOwnRead precedes the entitlement of a client that has read its token through a proxy.
func (c *simClient) noteOwnRead(p *simProxy, id redlock.GrantID) {
	a := &c.lastAttempt
	neverGranted := c.held != c.attempt
	a.readUnpinned = neverGranted && id != 0 && id == a.id && p == a.proxy
}

// expectRevokedGrant follows the removal of a copy of the client's last attempt. It reports whether that is
// the rollback of a grant which the client has read, and whose quorum only a revoked vote has ended.
func (c *simClient) expectRevokedGrant(g *simMessage) bool {
	a := &c.lastAttempt
	if !a.readUnpinned || c.renewed || a.rivals == 0 {
		return false
	}
	if g.link.proxy != a.proxy || g.call.End == 0 {
		return false // it is no rollback
	}
	votes, revoked := 0, 0
	for _, m := range a.messages {
		if m.answer.Votes && m.heardAt > 0 {
			votes++
			if a.proxy.reconciler.revocations.Since(1<<m.link.index, m.call.Begun) {
				revoked++
			}
		}
	}
	if votes < a.need || votes-revoked >= a.need {
		return false
	}
	c.s.expectFailure(expected.RevokedGrant, string(simKey))
	return true
}

// readsSparedGrant has m0 and m2 grant a lock whose client leaves before the reply, and then reads its token
// through a proxy. A contender has given m1 up by then, but m1's refusal is slow. m2 restarts meanwhile.
// The scene also reports whether another client gets the lock.
func readsSparedGrant(reader int, restart restartKind) (s *sim, grantedAgain bool) {
	s = runSeed(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			client, p := newSimClient(s, 0), s.proxies[0]
			client.token, client.attempt, s.clients = []byte("a"), 1, []*simClient{client}
			s.lasts(6000)
			s.at(100, func() {
				s.masters[1].plant("contender")
				s.delayAnswers(0, 900, 1)
				leave := func(op *redlock.Op) { s.at(0, func() { p.quorum.Abandon(op) }) }
				p.quorum.Start(&redlock.Op{Swap: s.acquireForLong("a"), Unified: p.unified(), Done: leave}, 0)
			})
			s.at(105, s.masters[1].miss)
			s.ask(millis(110), reader, readSwap(client.token), func(out *redlock.Outcome) {
				if out.Case != redlock.CaseMine {
					s.fault("the scene's client has not read its token: %+v", out)
				}
				client.noteOwnRead(s.proxies[reader], out.State.ID)
				client.entitle(s.now, millis(100), lastTTL, "own token read")
			})
			s.at(200, func() { restart(s.masters[2], nil) })
			s.try(5000, 1, s.acquire("rival"), func() { grantedAgain = true })
		})
		c.unique, c.tokens = false, uniqueTokens
	})
	return s, grantedAgain
}

func TestSimulatedRevokedGrant(t *testing.T) {
	s, grantedAgain := readsSparedGrant(0, restartsEmpty)
	if wantOnlyFailure(t, s, expected.RevokedGrant); !grantedAgain {
		t.Error("the lock got no second holder")
	}
}

func TestSimulatedSparedGrantStaysHeld(t *testing.T) {
	for name, tt := range map[string]struct {
		reader  int
		restart restartKind
	}{
		"no vote is revoked":          {0, func(*simMaster, map[string]entry) {}},
		"another proxy pins the lock": {1, restartsEmpty},
	} {
		t.Run(name, func(t *testing.T) {
			s, grantedAgain := readsSparedGrant(tt.reader, tt.restart)
			if report(t, 1, s); grantedAgain || len(s.count.failures) > 0 {
				t.Errorf("got a second holder %v and the failures %v, want neither", grantedAgain, s.count.failures)
			}
		})
	}
}
