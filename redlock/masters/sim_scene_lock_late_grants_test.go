package masters

import (
	"bytes"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file has the scenes of "Late grants" in redlock/README.md.

// In these scenes proxy 0 pauses between an acquire and its votes, so it must renew the grant.
// Other commands go through proxy 1.

// lateAcquire is that acquire. Its token is "a".
type lateAcquire struct {
	redlock.Op
	replies int
	granted bool
	denied  bool
}

func (e *episode) acquireLate(ttl int64, pause int) *lateAcquire {
	return e.acquireHeldUp(ttl, func() { e.at(0, func() { e.proxies[0].pause(millis(pause - 10)) }) })
}

// At undecidedAt milliseconds, the renewal of an undecided acquire has been sent. Its votes come 10 ms later.
const undecidedAt = 995

// acquireUndecided has the votes miss the round's deadline, so the proxy renews the attempt to learn its outcome.
func (e *episode) acquireUndecided(ttl int64) *lateAcquire {
	return e.acquireHeldUp(ttl, func() { e.delayAnswers(0, undecidedAt, 0, 1, 2) })
}

// acquireHeldUp starts the acquire after 10 ms, and then calls holdUp.
func (e *episode) acquireHeldUp(ttl int64, holdUp func()) *lateAcquire {
	p := e.proxies[0]
	a := &lateAcquire{Op: redlock.Op{Swap: lockSwap(e.key, "a"), Unified: p.unified()}}
	reply := func(out redlock.Outcome) {
		a.replies, a.granted, a.denied = a.replies+1, out.Applied, !out.Applied && out.Err == nil
	}
	a.Swap.Absent.TTL = ttl
	a.Done = func(op *redlock.Op) {
		if !p.quorum.Claim(op) {
			return
		}
		if p.quorum.Settle(op); op.Outcome.Handover != nil {
			p.handOver(op.Swap, op.Outcome.Handover, reply)
		} else {
			reply(op.Outcome)
		}
	}
	e.at(10, func() {
		p.quorum.Start(&a.Op, 0)
		holdUp()
	})
	e.on(1)
	return a
}

// wantOutcome checks at the end that the acquire got one reply, and what the key holds.
func (e *episode) wantOutcome(a *lateAcquire, granted bool, value string) {
	e.verify = func() {
		if a.replies != 1 || a.granted != granted {
			e.fault("got %d replies, granted %v; want one, granted %v", a.replies, a.granted, granted)
		}
		e.want(value)
	}
}

func (e *episode) extendAt(ms int, ttl int64) {
	swap := extendSwap(e.key, "a")
	swap.Mine.TTL = ttl
	e.mustApply(ms, swap)
}

func (e *episode) scriptAt(ms int, command string) {
	e.at(ms, func() { e.script([]string{command}, func([]keyspace.Reply, bool) {}) })
}

// followedLateGrant must last for its TTL from the reply, and not much longer.
func followedLateGrant(e *episode) {
	a := e.acquireLate(1000, 600)
	e.at(11, a.Follow)
	e.at(1595, func() { e.want("a") })
	e.wantOutcome(a, true, "")
}

func releasedBeforeRenewal(e *episode) {
	e.wantOutcome(e.acquireLate(30_000, 300), true, "")
	e.mustApply(50, unlockSwap(e.key, "a"))
}

func shortenedBeforeRenewal(e *episode) {
	e.wantOutcome(e.acquireLate(30_000, 300), true, "")
	e.extendAt(50, 1000)
}

// shortenedDuringRenewal lets the renewal fall between the two rounds that shorten a TTL.
func shortenedDuringRenewal(e *episode) {
	e.wantOutcome(e.acquireLate(30_000, 300), true, "")
	e.extendAt(290, 1000)
	e.AfterFunc(millis(290)+1, func() { e.proxies[1].pause(millis(20)) })
}

// expiredBeforeRenewal delays the renewal until the next holder has the lock.
func expiredBeforeRenewal(next string, unique bool) func(*episode) {
	return func(e *episode) {
		e.useUniqueTokens(unique)
		a := e.acquireLate(500, 480)
		e.at(11, a.Follow)
		e.wantOutcome(a, false, next)
		e.at(470, func() { e.isolate(0, 140) })
		e.mustApply(590, lockSwap(e.key, next))
	}
}

// abandonedDuringRenewal has the client hang up before the renewal is answered. The lock must stay,
// because the client may have found it through another proxy.
func abandonedDuringRenewal(extended, answersLost bool) func(*episode) {
	return func(e *episode) {
		p, a := e.proxies[0], e.acquireLate(30_000, 300)
		if extended {
			e.extendAt(50, 30_000)
		}
		e.AfterFunc(millis(300)+1, func() {
			e.isolate(0, 20)
			e.at(10, func() {
				p.quorum.Abandon(&a.Op)
				for i := 0; i < len(p.links) && answersLost; i++ {
					p.links[i].fail()
				}
			})
		})
		e.verify = func() {
			if e.want("a"); a.replies > 0 {
				e.fault("an abandoned acquire got a reply")
			}
		}
	}
}

// pauseUntilFailure pauses proxy 0 again, until the acquire's time is over and no copy is provisional.
func (e *episode) pauseUntilFailure(at time.Duration) {
	p := e.proxies[0]
	pause := max(e.cfg.times().Command(), p.quorum.Probation())
	e.healthyFrom += pause
	e.AfterFunc(at, func() { p.pause(pause) })
}

// failedAfterRenewal has an undecided attempt renewed, and then revoked and rolled back.
func failedAfterRenewal(e *episode) {
	a := e.acquireUndecided(30_000)
	e.wantOutcome(a, false, "")
	e.at(undecidedAt, a.Revoke)
	e.pauseUntilFailure(millis(undecidedAt))
}

// failedButExtended has a grant rolled back after its TTL, which the client has extended.
func failedButExtended(e *episode) {
	e.wantOutcome(e.acquireLate(1000, 300), false, "a")
	e.extendAt(50, 30_000)
	e.pauseUntilFailure(millis(300) + 1)
}

// handoffDuringRenewal has m2 miss an undecided acquire without a TTL, and m0 miss its renewal.
// The rollback cannot reach m0's copy, so a handoff to m2 would leave a quorum.
func handoffDuringRenewal(e *episode) {
	e.wantOutcome(e.acquireUndecided(redlock.Forever), false, "")
	e.masters[2].set(e.key, []byte("orphan"), 100)
	e.at(undecidedAt-20, func() { e.block(0, 0, never) })
	afterHandoff := millis(undecidedAt+30) + e.cfg.times().Stalled() // which waits that long for m0
	e.AfterFunc(afterHandoff, func() { e.cut(0, 0, never) })
	e.pauseUntilFailure(afterHandoff + millis(10))
}

// adoptedBeforeRenewal is the last resort: the grant can be neither renewed nor repeated. Without a
// grant ID, the register cannot extend it either.
func adoptedBeforeRenewal(ttl int64, unique, granted bool) func(*episode) {
	return func(e *episode) {
		e.useUniqueTokens(unique)
		a := e.acquireLate(ttl, patientStall)
		e.at(11, a.Follow)
		e.scriptAt(50, "STRLEN "+e.key)
		e.wantOutcome(a, granted, "a")
	}
}

func changedAfterAdoption(e *episode) {
	e.wantOutcome(e.acquireLate(patientTTL, patientStall), true, "ab")
	e.scriptAt(50, "APPEND "+e.key+" b")
}

func uniqueChangedAfterAdoption(e *episode) {
	e.useUniqueTokens(true)
	changedAfterAdoption(e)
}

func expiredAfterAdoption(e *episode) {
	e.wantOutcome(e.acquireLate(500, patientStall), false, "b")
	e.scriptAt(50, "STRLEN "+e.key)
	e.mustApply(700, lockSwap(e.key, "b"))
}

// acceptAfterSlowPrepare needs more than one timeout for both rounds. m2 loses its promise in between.
func acceptAfterSlowPrepare(e *episode) {
	e.isolate(0, 600)
	e.beforeAccept = func() {
		e.isolate(0, 600)
		e.at(300, func() { e.masters[2].del(e.key) })
	}
	e.on(0).script([]string{"INCR " + e.key}, func(_ []keyspace.Reply, ok bool) {
		if retries := e.proxies[0].register.Stats.Retries.Load(); !ok || retries > 0 {
			e.fault("INCR: ok %v after %d retries", ok, retries)
		}
		if r := e.masters[2].recordAt(e.key); r != nil && len(r.Value) > 0 {
			e.fault("a master without the promise accepted a value more than a timeout after its Prepare")
		}
	})
}

func TestSimulatedRenewalRules(t *testing.T) {
	for name, tt := range map[string]struct {
		scene func(*episode)
		off   rules.Off
	}{
		"followed":                {followedLateGrant, rules.Off{Renewed: true}},
		"released":                {releasedBeforeRenewal, rules.Off{Renewed: true}},
		"shortened":               {shortenedBeforeRenewal, rules.Off{Floor: true}},
		"being shortened":         {scene: shortenedDuringRenewal},
		"expired":                 {expiredBeforeRenewal("b", false), rules.Off{Superseded: true}},
		"expired, same token":     {expiredBeforeRenewal("a", false), rules.Off{Superseded: true}},
		"expired, no grant ID":    {expiredBeforeRenewal("a", true), rules.Off{Anonymous: true}},
		"abandoned":               {abandonedDuringRenewal(false, false), rules.Off{Spared: true}},
		"failed":                  {failedAfterRenewal, rules.Off{Moved: true}},
		"failed but extended":     {failedButExtended, rules.Off{Extended: true}},
		"abandoned but extended":  {scene: abandonedDuringRenewal(true, false)},
		"extended, answers lost":  {scene: abandonedDuringRenewal(true, true)},
		"handoff":                 {handoffDuringRenewal, rules.Off{Undelivered: true}},
		"adopted":                 {scene: adoptedBeforeRenewal(patientTTL, false, true)},
		"adopted, no grant ID":    {adoptedBeforeRenewal(patientTTL, true, true), rules.Off{Tolerated: true}},
		"adopted, beyond a tenth": {scene: adoptedBeforeRenewal(5000, false, true)},
		"beyond a tenth, no ID":   {scene: adoptedBeforeRenewal(5000, true, false)},
		"adopted and changed":     {scene: changedAfterAdoption},
		"changed, no grant ID":    {scene: uniqueChangedAfterAdoption},
		"adopted and expired":     {expiredAfterAdoption, rules.Off{Superseded: true}},
		"slow Prepare":            {acceptAfterSlowPrepare, rules.Off{Promised: true}},
	} {
		t.Run(name, func(t *testing.T) {
			run := keyspaceScene(tt.scene)
			if checkSeeds(t, 8, run); tt.off != (rules.Off{}) {
				firstViolation(t, func(seed uint64) *sim { return run(seed, tt.off) })
			}
		})
	}
}

// The renewal of a late grant is fast, so its allowance stays unused, and readers count it as TTL.
func TestSimulatedTTLAboveTheRequestedOne(t *testing.T) {
	const requested = 30_000
	checkSeeds(t, 8, keyspaceScene(func(e *episode) {
		e.acquireLate(requested, 100)
		var shown int64
		e.ask(millis(120), 1, readSwapOf(e.key, "a"), func(out *redlock.Outcome) { shown = out.State.TTL })
		e.verify = func() {
			if shown <= requested || shown > requested+e.timeout().Milliseconds() {
				e.fault("got a TTL of %d ms, want more than %d by less than the timeout", shown, requested)
			}
		}
	}))
}

// lastResort says why a client's acquire may lose a tenth of its TTL: see case 3 in redlock/late.go.
type lastResort struct {
	op       *redlock.Op
	followed bool // by another command of its connection
	refused  bool // a master had the key frozen or shortened when the renewal arrived
}

func (s *sim) noteFollowed(op *redlock.Op) {
	for _, c := range s.clients {
		c.resort.followed = c.resort.followed || c.resort.op == op
	}
}

func (p *simProxy) noteRenewal(call *redlock.Call, v *verdict) {
	if call.Floor == 0 || v.applied || !v.mine && v.before.Kind != redlock.WrongType {
		return
	}
	for _, c := range p.s.clients {
		c.resort.refused = c.resort.refused || c.last == p && bytes.Equal(c.token, call.Table.Token)
	}
}

// grantedFrom returns when the TTL of the acquire that has just been answered begins.
func (c *simClient) grantedFrom() time.Duration {
	if c.resort.followed && c.resort.refused {
		return max(c.sent, c.s.now-millis(int(c.ttl/10)))
	}
	return c.s.now
}
