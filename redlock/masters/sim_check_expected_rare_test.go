package masters

import (
	"errors"
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// This file recognizes the expected failures that need several faults or
// --unique-tokens, and has a scene for each.

// noteLostCounters follows a data loss. It marks the counters of which no trace is left: no master has
// their value or their watermark, and no living proxy has received it. See [expected.ForgottenCounter].
func (s *sim) noteLostCounters() {
	for key, written := range s.end.counters {
		until := written + millis(hourMillis)
		knows := func(m *simMaster) bool {
			return m.groupOf(key).Keys.LifeOf([]byte(key)) > 0 || s.now+millis(int(m.horizonTTL())) >= until
		}
		received := func(p *simProxy) bool { return !p.dead && p.watermark >= until }
		lost := s.noQuorumWithout(func(m *simMaster) bool { return m.lacksData && m.forgot >= until })
		if lost && !slices.ContainsFunc(s.members(), knows) && !slices.ContainsFunc(s.proxies, received) {
			s.end.untraced[key] = true
		}
	}
}

// A majority and the only proxy fail together, after m2 has missed a counter's only write.
func TestSimulatedForgottenCounter(t *testing.T) {
	value := "unread"
	s := runSeed(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			e := newEpisode(s)
			s.lasts(40_000)
			s.try(10, 0, lockSwap("other", "a"))
			s.at(100, func() {
				s.cut(0, 2, never)
				e.script([]string{"INCR n"}, func(_ []keyspace.Reply, ok bool) {
					if ok {
						s.end.counters["n"] = millis(100)
					}
					s.proxies[0].die()
					s.masters[0].lose(s.masters[0].restartEmpty)
					s.masters[1].lose(s.masters[1].restartEmpty)
					s.revive(0)
				})
			})
			s.at(40_000, func() { e.get("n", func(got string) { value = got }) })
		})
		c.proxies = 1
	})
	if report(t, 1, s); value != "" || !s.end.untraced["n"] {
		t.Errorf("got %q, untraced %v; delete the entry if it is fixed", value, s.end.untraced)
	}
}

// noteFrozenLeftovers follows a placeholder, and marks the revoked attempts that a minority still holds
// frozen. See [expected.AdoptedLeftover].
func (e *simEnd) noteFrozenLeftovers(on *simMaster, key string) {
	copies, members := map[redlock.GrantID]int{}, on.s.members()
	for _, m := range members {
		if l := m.held(key).Frozen; l != nil && e.revoked[grantAt{key, l.Tag.ID}] {
			copies[l.Tag.ID]++
		}
	}
	for id, n := range copies {
		if n <= len(members)/2 && on.lacksData {
			e.leftovers[grantAt{key, id}] = true
		}
	}
}

// adoptedLeftover reports whether the register holds such an attempt at a key.
func (s *sim) adoptedLeftover(key string) bool {
	return slices.ContainsFunc(s.members(), func(m *simMaster) bool {
		l, ok := m.groupOf(key).Keys.Lock([]byte(key))
		return ok && s.end.leftovers[grantAt{key, l.ID}]
	})
}

// leftoverMeetsRestart has an acquire meet a key that some commands have frozen on m0 and m1. Only m2
// stores the attempt, and misses its rollback. The register answers the acquire, and a DEL then
// frees the key and freezes the leftover. m1 restarts before any proxy has seen that copy.
func leftoverMeetsRestart(restart restartKind, granted bool, verify func(*episode), commands ...string) keyspaceSchedule {
	return keyspaceScene(func(e *episode) {
		e.key, e.healthyFrom = string(simKey), millis(15_000)
		e.cut(1, 2, 10_000)
		e.on(1).script(commands, func([]keyspace.Reply, bool) {})
		e.at(10, func() {
			e.delayAnswers(0, 200, 1) // so that the attempt may have a quorum
			e.on(0).swap("acquire", e.acquireForLong("a"), func(out redlock.Outcome, ok bool) {
				if !ok || out.Applied != granted || len(e.end.revoked) != 1 {
					e.fault("got %+v and the revoked attempts %v, want one attempt and granted %v", out, e.end.revoked, granted)
				}
			})
		})
		e.at(12, func() { e.cut(0, 2, 10_000) })
		e.at(400, func() {
			e.delayAnswers(2, 100, 2)
			e.on(2).script([]string{"DEL " + e.key}, func([]keyspace.Reply, bool) {})
		})
		e.at(450, func() { e.cut(2, 2, 0) })
		e.at(800, func() {
			if l := e.masters[2].held(e.key).Frozen; l == nil || e.pending > 0 {
				e.fault("the scene needs a frozen leftover on m2, and a finished DEL")
			}
			e.cut(0, 1, 10_000) // without m2, these proxies would admit a durable m1 without a resync
			e.cut(1, 1, 10_000)
			restart(e.masters[1], nil)
		})
		e.verify = func() { verify(e) }
	})
}

// The register denies the acquire, so it does not void the attempt.
func TestSimulatedAdoptedLeftover(t *testing.T) {
	run := leftoverMeetsRestart(restartsEmpty, false, func(e *episode) { e.checkFree(e.key) }, "SET lock rival PX 30000")
	for seed := range uint64(2) {
		wantOnlyFailure(t, run(seed, rules.Off{}), expected.AdoptedLeftover)
	}
}

// repeatMeetsRestart is leftoverMeetsRestart for an attempt that the register has repeated.
func repeatMeetsRestart(restart restartKind) keyspaceSchedule {
	return leftoverMeetsRestart(restart, true, func(e *episode) { e.want("") }, "INCR lock", "DEL lock")
}

// overtakenGrant recognizes [expected.OvertakenGrant] in a command's error.
func (s *sim) overtakenGrant(err error) bool {
	return s.cfg.unique && errors.Is(err, keystore.ErrOvertaken)
}

func TestSimulatedOvertakenGrant(t *testing.T) {
	s := newKeyspaceSim(1, simConfig{masters: 3, calm: true, unique: true, timeouts: defaultTimeouts, skip: skips{scrub: true}})
	s.slow.strict = true
	s.begin(adoptedDuringSplitVote)
	wantOnlyFailure(t, s.finish(millis(5000)), expected.OvertakenGrant)
}

// readSummedAttempts follows the rollback of a copy that the client has read, and recognizes
// [expected.SummedAttempts].
func (c *simClient) readSummedAttempts() bool {
	a, copies := &c.lastAttempt, map[time.Duration]int{}
	for _, m := range a.messages {
		if copies[m.call.Begun]++; copies[m.call.Begun] >= a.need {
			return false
		}
	}
	if a.id != 0 || !a.rolledBack || countOf(a.granted) < a.need {
		return false
	}
	c.s.expectFailure(expected.SummedAttempts, string(simKey))
	return true
}

// The first attempt gets only m2 and a later one only m0, and both answers are late.
func TestSimulatedSummedAttempts(t *testing.T) {
	s := runSeed(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			client := newSimClient(s, 0)
			client.token, s.clients = []byte("a"), []*simClient{client}
			s.lasts(3000)
			s.at(100, func() {
				s.masters[0].plant("x")
				s.masters[1].plant("y")
				s.delayAnswers(0, 900, 2)
				s.try(0, 0, s.acquireForLong("a"))
				s.at(5, s.masters[0].miss)
				s.once(func() bool { return s.masters[0].holds("a") }, func() {
					s.block(0, 0, 900)
					s.ask(0, 1, s.onLock(readSwap(client.token)), func(out *redlock.Outcome) {
						if out.Case == redlock.CaseMine && !client.readsUnpinnedGrant(out.State.ID) {
							client.entitle(s.now, millis(100), lastTTL, "own token read")
						}
					})
				})
			})
		})
		c.unique, c.tokens = true, uniqueTokens
	})
	wantOnlyFailure(t, s, expected.SummedAttempts)
}

// The attempt gets m0 and m2, but its proxy does not hear m2, and gives way to a copy on m1.
func TestSimulatedUnpinnedGrant(t *testing.T) {
	s := runSeed(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			client := newSimClient(s, 0)
			client.token, s.clients = []byte("a"), []*simClient{client}
			s.lasts(3000)
			s.at(100, func() {
				s.masters[1].plant("rival")
				s.delayAnswers(0, 20, 2)
				s.sendUnread(s.acquireForLong("a")).Follow()
				s.at(15, func() { s.cut(0, 2, 2000) })
				s.ask(millis(5), 1, readSwap(client.token), func(out *redlock.Outcome) {
					if out.Case == redlock.CaseMine && !client.readsUnpinnedGrant(out.State.ID) {
						client.entitle(s.now, millis(100), lastTTL, "own token read")
					}
				})
			})
		})
		c.unique, c.tokens = true, uniqueTokens
	})
	wantOnlyFailure(t, s, expected.UnpinnedGrant)
}

// observeAttempt follows the last attempt of each client, to recognize [expected.UnpinnedGrant] and [expected.RevokedGrant].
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
			if v.applied && c.holds() && c.expectRevokedGrant(g) {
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

// This section recognizes placeholders on a majority in rolling restarts, which accept no excuse. The cause is
// [expected.StackedPlaceholders] if the second master lost its data, and [expected.RestartedVote] if it did not.

// hasPlaceholder reports whether the master abstains on a key.
func (m *simMaster) hasPlaceholder(key string) bool {
	l := m.held(key).Frozen
	return l != nil && l.Tag.IsPlaceholder()
}

// noteRestartBesidePlaceholders records the keys on which another member abstains as a master restarts.
func (e *simEnd) noteRestartBesidePlaceholders(restarted *simMaster, cause expected.Failure) {
	for key := range e.lostVote {
		for _, m := range restarted.s.members() {
			if m != restarted && m.hasPlaceholder(key) {
				e.stacked[key] = cause
			}
		}
	}
}

// stackedPlaceholders reports whether such a restart has left placeholders on a majority. With two
// masters, bothAbstain decides instead.
func (e *simEnd) stackedPlaceholders(members []*simMaster, key string) bool {
	abstaining := 0
	for _, m := range members {
		if m.hasPlaceholder(key) {
			abstaining++
		}
	}
	return e.stacked[key] != "" && members[0].s.cfg.maintenance() && len(members) > 2 && abstaining > len(members)/2
}

// restartBesidePlaceholder grants a lock on m1 and m2 beside an orphan on m0, and empties m2, which
// gets a placeholder. It restarts m1 as soon as m2 votes again.
func restartBesidePlaceholder(restart restartKind) *sim {
	return runChecked(func(s *sim) {
		s.cfg.length = 5 * s.cfg.times().Dispute()
		first, second := s.masters[2], s.masters[1]
		s.masters[0].plant("orphan")
		first.plant("a")
		second.plant("a")
		restartsEmpty(first, nil)
		first.afterResync(func() {
			s.cfg.rolling = restart // from here on, the checker accepts no excuse
			s.once(s.mayStop, func() { restart(second, nil) })
		})
	})
}

func TestSimulatedStackedPlaceholders(t *testing.T) {
	wantOnlyFailure(t, restartBesidePlaceholder(restartsEmpty), expected.StackedPlaceholders)
	wantOnlyFailure(t, restartBesidePlaceholder(restartsDurable), expected.RestartedVote)

	s := restartBesidePlaceholder(func(*simMaster, map[string]entry) {})
	if wantViolation(t, s, "keeps a"); len(s.count.failures) > 0 {
		t.Errorf("without a second restart: got %v, want only the violation", s.count.failures)
	}
}
