package masters

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/replica"
)

// This file has the workload and the scenes of one-time tokens. See "Claims" in redlock/keystore/README.md.

// oneTimeToken is a key that a plain SET created, and the count of its claims.
type oneTimeToken struct {
	*episode
	value           string
	winners, losers int
}

// issueToken stores a token and then calls issued. Exactly one claim must win, unless one fails.
func (e *episode) issueToken(issued func(*oneTimeToken)) {
	e.useUniqueTokens(false)
	k := &oneTimeToken{episode: e, value: e.freshToken()}
	set := redlock.Leaf{Effect: redlock.Set, Value: []byte(k.value), TTL: 600_000}
	e.swap("SET", redlock.Swap{Key: []byte(e.key), Absent: set, Other: set, Alike: true}, func(_ redlock.Outcome, ok bool) {
		if ok {
			issued(k)
		}
	})
	e.verify = func() {
		if k.winners+k.losers == 0 {
			return
		}
		if k.winners == 0 && e.unknown == 0 {
			e.fault("%s has no winner", e.key)
		}
		k.getDel(func() {})
	}
}

func (k *oneTimeToken) claim(what string, swap redlock.Swap, next func()) {
	swap.Key = []byte(k.key)
	k.swap(what, swap, func(out redlock.Outcome, ok bool) {
		if ok && out.Applied {
			k.won()
		} else if ok {
			k.losers++
		}
		next()
	})
}

// won counts a winner. A token that was deleted without a note is like a released lock: a resync
// can copy its leftover to a master that has lost data.
func (k *oneTimeToken) won() {
	noted := func(m *simMaster) bool { return m.groupOf(k.key).Untidy([]byte(k.key), 0) }
	k.winners++
	switch {
	case k.winners == 1 && !slices.ContainsFunc(k.masters, noted):
		k.end.kill(k.value)
	case k.winners == 2 && k.revivedAfterLoss(k.value):
		k.excuse(excuseRevived, k.key)
	case k.winners > 1:
		k.fault("%s has %d winners", k.key, k.winners)
	}
}

func (k *oneTimeToken) del(next func()) {
	k.claim("DEL", redlock.Swap{Other: redlock.Leaf{Effect: redlock.Delete}}, next)
}

func (k *oneTimeToken) getDel(next func()) {
	k.claim("GETDEL", redlock.Swap{Other: redlock.Leaf{Effect: redlock.Delete}, Shows: true}, next)
}

func (k *oneTimeToken) release(next func()) { k.claim("release", unlockSwap(k.key, k.value), next) }

// releaseIfAbsent is a script that also checks a second key.
func (k *oneTimeToken) releaseIfAbsent(next func()) {
	swap := unlockSwap(k.key, k.value)
	swap.Other.Effect, swap.And = redlock.Learn, []redlock.Part{{Key: []byte(k.key + "b")}}
	k.claim("script", swap, next)
}

// watch deletes the grant that it has read.
func (k *oneTimeToken) watch(next func()) {
	k.swap("WATCH", redlock.Swap{Key: []byte(k.key), Shows: true}, func(out redlock.Outcome, ok bool) {
		if !ok || out.State.Kind != redlock.Text {
			next()
			return
		}
		swap := unlockSwap(k.key, k.value)
		swap.ID, swap.TTLAtMost = out.State.ID, out.State.Longest+1000
		k.claim("EXEC", swap, next)
	})
}

// tokenWorkload races all kinds of delete. Sometimes a script adopts the token meanwhile.
func tokenWorkload(e *episode) {
	e.issueToken(func(k *oneTimeToken) {
		claims := []func(func()){k.del, k.del, k.release, k.release, k.release, k.getDel, k.watch, k.releaseIfAbsent}
		e.AfterFunc(e.between(0, 10), func() {
			e.clients(2+e.rand.IntN(3), 1+e.rand.IntN(2), func(next func()) { claims[e.rand.IntN(len(claims))](next) })
			if e.rand.IntN(4) == 0 {
				e.script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {})
			}
		})
	})
}

func TestSimulationOfTokens(t *testing.T) {
	for network, faults := range map[string]func(*keyspaceSim){
		"calm": nil, "delays": (*keyspaceSim).delays, "outages": (*keyspaceSim).outages, "losses": (*keyspaceSim).losses,
	} {
		t.Run(network, func(t *testing.T) { checkSeeds(t, *simKeyspace, keyspaceRaces(tokenWorkload, faults)) })
	}
	t.Run("master down", func(t *testing.T) {
		checkSeeds(t, *simKeyspace, func(seed uint64, off rules.Off) *sim {
			s := startRaces(seed, off, tokenWorkload, nil)
			s.masters[seed%3].vanish()
			return s.finish(s.cfg.length + s.calmDown())
		})
	})
	for name, fault := range slowFaults {
		t.Run("slow "+name, func(t *testing.T) { checkSeeds(t, *simKeyspace, slowRaces(tokenWorkload, fault, 16*time.Second)) })
	}
}

// claimRetriedAfterRival stalls a hinted release, whose token another proxy has just claimed.
// The release then deletes the void copies on a quorum.
func claimRetriedAfterRival(e *episode) {
	e.on(0).issueToken(func(k *oneTimeToken) {
		e.on(1)
		k.del(func() {
			e.on(0).isolate(0, e.lateMs())
			k.release(func() {})
		})
	})
}

// releasesBehindSet sends two releases through the granting proxy, while the SET is on its way to
// the last master. Each misses one of the others.
func releasesBehindSet(e *episode) {
	e.proxies[0].pipelines = true
	e.block(0, 2, 200)
	e.on(0).issueToken(func(k *oneTimeToken) {
		links := e.proxies[0].links
		links[1].fail()
		k.release(func() {})
		e.at(150, func() {
			links[0].fail()
			k.release(func() {})
		})
	})
}

// claimInOutage claims a token while master 0 is away. When a shortened note would have expired,
// master 1 is resynchronized from it. The note must go once no master has a copy.
func claimInOutage(key string, away func(*episode, time.Duration)) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, timeouts: defaultTimeouts})
		outage := 2 * s.cfg.times().NoteMargin()
		s.healthyFrom = outage + 10*time.Second
		s.begin(func(e *episode) {
			e.key = key
			e.on(0).issueToken(func(k *oneTimeToken) {
				e.at(10, func() { away(e.on(1), outage); k.getDel(func() {}) })
				e.AfterFunc(outage-time.Second, func() { e.masters[1].lose(e.masters[1].restartEmpty) })
				e.AfterFunc(s.healthyFrom, func() { k.getDel(func() {}) })
			})
			e.verify = e.checkNoRecord
		})
		return s.finish(2 * outage)
	}
}

func (e *episode) checkNoRecord() {
	for _, m := range e.masters {
		if m.recordAt(e.key) != nil || m.recordAt(replica.GroupOf(e.key)) != nil {
			e.fault("m%d still has a record of %s", m.index, e.key)
		}
	}
}

// stops makes master 0 unreachable for a time.
func stops(e *episode, d time.Duration) {
	e.masters[0].vanish()
	e.masters[0].stopped = e.now + d
}

// hangsUnnoticed lets master 0 hang when the other masters have lost their copies, and just before
// Tidy reads them again. It still counts as voting then.
func hangsUnnoticed(e *episode, d time.Duration) {
	m, tidy := e.masters[0], e.cfg.times().TwoRounds()
	held := m.store.entries[e.key]
	e.AfterFunc(2*tidy-millis(50), func() {
		record := m.store.entries[e.key]
		record.frozen, record.expiry = held.lock(m.wall()), held.expiry // as if it had missed the deletion
		m.store.put(m.wall(), []byte(e.key), record)
		m.stopped = e.now + d - 2*tidy
	})
}

// returnsEmpty leaves no copy that would draw attention to the note.
func returnsEmpty(key string) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, timeouts: defaultTimeouts})
		s.begin(func(e *episode) {
			e.key = key
			e.issueToken(func(k *oneTimeToken) {
				e.at(10, func() { stops(e, 10*time.Second); k.getDel(func() {}) })
				e.at(9000, func() { e.masters[0].lose(e.masters[0].restartEmpty) })
			})
			e.verify = e.checkNoRecord
		})
		return s.finish(2 * s.cfg.times().NoteMargin())
	}
}

func TestKeptNotesGoWhenTheMasterReturnsEmpty(t *testing.T) {
	for _, key := range []string{"k", "{t}k"} {
		checkSeeds(t, 1, returnsEmpty(key))
	}
}

func TestKeptNotesOfAGroupAreBounded(t *testing.T) {
	const tokens, want = 300, 256
	checkSeeds(t, 1, keyspaceScene(func(e *episode) {
		e.masters[0].vanish()
		e.healthyFrom = 10 * time.Second
		for i := range tokens {
			one := &episode{keyspaceSim: e.keyspaceSim, key: fmt.Sprint("{t}", i)}
			one.on(0).issueToken(func(k *oneTimeToken) { k.getDel(func() {}) })
		}
		e.verify = func() {
			kept, group := 0, e.masters[1].groupOf("t")
			for i := range tokens {
				if group.Untidy(fmt.Append(nil, "{t}", i), e.cfg.times().NoteMargin()) {
					kept++
				}
			}
			if kept != want {
				e.fault("got %d lasting notes, want %d", kept, want)
			}
		}
	}))
}

// TestSimulatedTokenRules checks that each schedule fails without a rule, and passes with it.
func TestSimulatedTokenRules(t *testing.T) {
	for name, tt := range map[string]struct {
		off rules.Off
		run keyspaceSchedule
	}{
		"Claim":         {rules.Off{Claim: true, Traced: true}, keyspaceRaces(tokenWorkload, (*keyspaceSim).delays)},
		"Behind":        {rules.Off{Behind: true}, keyspaceScene(releasesBehindSet, 0)},
		"Outrun":        {rules.Off{Outrun: true}, keyspaceScene(claimRetriedAfterRival)},
		"Census":        {rules.Off{Census: true}, claimInOutage("k", stops)},
		"Census/tagged": {rules.Off{Census: true}, claimInOutage("{t}k", stops)},
		"Census/hung":   {rules.Off{Census: true}, claimInOutage("{t}k", hangsUnnoticed)},
	} {
		t.Run(name, func(t *testing.T) {
			seed := firstViolation(t, func(seed uint64) *sim { return tt.run(seed, tt.off) })
			report(t, seed, tt.run(seed, rules.Off{}))
		})
	}
}

func TestSimulatedReleasesBehindASetHaveOneWinner(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(releasesBehindSet))
}

func TestRoundsOfLocksAndTokens(t *testing.T) {
	lock, release := lockSwap("k", "1"), unlockSwap("k", "1")
	token := redlock.Swap{Key: lock.Key, Absent: lock.Absent, Other: lock.Absent, Alike: true}
	del := redlock.Swap{Key: lock.Key, Other: redlock.Leaf{Effect: redlock.Delete}}
	for name, tt := range map[string]struct {
		create, remove redlock.Swap
		rounds         [2]uint64 // through the granting proxy, and through another
	}{
		"lock, release":  {lock, release, [2]uint64{1, 2}},
		"lock, DEL":      {lock, del, [2]uint64{2, 2}},
		"token, release": {token, release, [2]uint64{1, 3}},
		"token, DEL":     {token, del, [2]uint64{2, 3}},
	} {
		for slot, want := range tt.rounds {
			t.Run(fmt.Sprint(name, " at p", slot), func(t *testing.T) {
				s := newKeyspaceSim(1, simConfig{masters: 3, calm: true, timeouts: defaultTimeouts, skip: skips{scrub: true}})
				s.begin(func(e *episode) {
					e.at(100, func() { e.on(0).wantRounds(tt.create, 1) })
					e.at(200, func() { e.on(slot).wantRounds(tt.remove, want) })
				})
				report(t, 1, s.finish(time.Second))
			})
		}
	}
}

// wantRounds runs a write, and counts the rounds of both engines until its reply.
func (e *episode) wantRounds(swap redlock.Swap, want uint64) {
	p := e.via
	rounds := func() uint64 { return p.quorum.Stats.Rounds.Load() + p.register.Stats.Rounds.Load() }
	before := rounds()
	e.swap("write", swap, func(out redlock.Outcome, _ bool) {
		if got := rounds() - before; got != want || !out.Applied {
			e.fault("got %+v after %d rounds, want a write in %d", out, got, want)
		}
	})
}
