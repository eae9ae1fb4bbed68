package masters

import (
	"time"

	"redlock-proxy/redlock"
)

// This file has the races for a free lock that the single-fault simulation runs.

// longestHold is how long the winner of a race may keep its lock.
const longestHold = 3 * time.Second

// race is a few clients that try once to take a free lock. Exactly one must win. It reads and renews
// the lock while another client may poll it, and then releases it.
type race struct {
	*episode
	began   time.Duration
	widen   func(redlock.Swap) redlock.Swap
	deletes float64 // the chance that the release is a plain DEL
	shared  bool    // all clients have the same token
	renews  bool    // clients send "set, or extend if mine"
	trying  int     // acquires without an outcome
	holder  string  // until it sends its release
	winners int
}

func newRace(e *episode) *race {
	return &race{episode: e, began: e.now, deletes: 0.3, widen: func(s redlock.Swap) redlock.Swap { return s }}
}

func raceWorkload(e *episode)  { newRace(e).start((*race).try) }
func pipelinedRace(e *episode) { newRace(e).start((*race).tryAndRead) }
func impatientRace(e *episode) { newRace(e).start((*race).tryImpatiently) }

func renewingRace(e *episode) {
	r := newRace(e)
	r.renews = true
	r.start((*race).try)
}

// constantTokenRace has all clients use one token, and release with a script that compares it.
func constantTokenRace(e *episode) {
	r := newRace(e)
	r.shared, r.deletes = true, 0
	r.start((*race).try)
}

// deletingRace releases with a plain DEL.
func deletingRace(e *episode) {
	r := newRace(e)
	r.deletes = 1
	r.start((*race).try)
}

// cacheLockRace has a constant token and a plain DEL, like a lock made of a cache's add and delete.
func cacheLockRace(e *episode) {
	r := newRace(e)
	r.shared, r.deletes = true, 1
	r.start((*race).try)
}

// transactionRace locks with SETNX and PEXPIRE in a transaction, so losers extend the winner's lock.
func transactionRace(e *episode) {
	r := newRace(e)
	r.widen = func(s redlock.Swap) redlock.Swap {
		if s.Absent.Effect == redlock.Set {
			s.Other = redlock.Leaf{Effect: redlock.Expire, TTL: s.Absent.TTL}
		}
		return s
	}
	r.start((*race).try)
}

func pairRace(e *episode) {
	r := newRace(e)
	r.widen = e.onPair
	r.start((*race).try)
}

func (r *race) start(try func(r *race, token string)) {
	r.trying = 2 + r.rand.IntN(3)
	r.clients(r.trying, 1, func(func()) { try(r, r.nextToken()) })
	r.verify = func() {
		if r.winners == 0 && r.unknown == 0 {
			r.fault("%s has no winner", r.key)
		}
		r.checkFree(r.key)
	}
}

func (r *race) nextToken() string {
	if r.shared {
		return "1"
	}
	return r.freshToken()
}

func (r *race) acquireSwap(token string) redlock.Swap {
	swap := lockSwap(r.key, token)
	if r.renews {
		swap.Token, swap.HasToken, swap.Mine = swap.Absent.Value, true, extendSwap(r.key, token).Mine
	}
	return r.widen(swap)
}

func (r *race) try(token string) {
	r.swap("acquire "+token, r.acquireSwap(token), func(out redlock.Outcome, _ bool) { r.tried(token, got(&out)) })
}

// tried ends a client's attempt.
func (r *race) tried(token string, won bool) {
	if r.trying--; won {
		r.win(token)
	}
}

func (r *race) win(token string) {
	if r.holder == token && !r.shared {
		return
	}
	if r.winners++; r.holder != "" {
		r.fault("%s has two holders: %s and %s", r.key, r.holder, token)
		return
	}
	r.holder = token
	r.count.grants++
	until := r.now + r.between(0, []float64{20, 300, float64(longestHold.Milliseconds())}[r.rand.IntN(3)])
	r.hold(until)
	if r.chance(0.5) {
		r.pollLock(until, 30, []float64{1, 200}[r.rand.IntN(2)])
	}
}

// pollLock is a waiter that is denied for as long as the lock is held.
func (r *race) pollLock(until time.Duration, tries int, pause float64) {
	if tries == 0 || r.now >= until {
		return
	}
	token := r.nextToken()
	r.trying++
	r.swap("poll "+token, r.acquireSwap(token), func(out redlock.Outcome, _ bool) {
		r.tried(token, got(&out))
		r.AfterFunc(r.between(0, pause), func() { r.pollLock(until, tries-1, pause) })
	})
}

// hold uses the lock until a time, and until all rivals have their replies.
func (r *race) hold(until time.Duration) {
	if r.now >= until && r.trying == 0 {
		r.release()
		return
	}
	what, swap := "extend", r.widen(extendSwap(r.key, r.holder))
	if r.chance(0.3) {
		what, swap = "GET", redlock.Swap{Key: swap.Key, Token: swap.Token, HasToken: true}
	} else if r.renews {
		what, swap = "renew", r.acquireSwap(r.holder)
	}
	r.swap(what, swap, func(out redlock.Outcome, ok bool) {
		if ok && out.Case != redlock.CaseMine {
			r.fault("%s: the holder's %s did not find its lock", r.key, what)
		}
		r.AfterFunc(r.between(0, 5)+min(r.now-r.began, 400*time.Millisecond), func() { r.hold(until) })
	})
}

func (r *race) release() {
	swap := r.widen(unlockSwap(r.key, r.holder))
	if r.holder = ""; len(swap.And) == 0 && r.chance(r.deletes) {
		swap = redlock.Swap{Key: swap.Key, Other: redlock.Leaf{Effect: redlock.Delete}}
	}
	r.swap("release", swap, func(out redlock.Outcome, ok bool) {
		if ok && !out.Applied {
			r.fault("%s: the holder's release answered 0", r.key)
		}
		if ok {
			r.checkFree(r.key)
		}
	})
}

// tryAndRead is an acquire that a pipelined GET keeps from being resent. The GET is the one that the
// connection repeats after a split vote.
func (r *race) tryAndRead(token string) {
	var acquired, seen redlock.Outcome
	p, done := r.request("acquire and GET "+token, func(ok bool) {
		if value := string(seen.State.Value); ok && (value == "" && r.unknown == 0 || acquired.Applied != (value == token)) {
			r.fault("%s: the acquire of %s answered %v, and its GET %q", r.key, token, acquired.Applied, value)
		}
		r.tried(token, ok && acquired.Applied)
	})
	get := redlock.Swap{Key: []byte(r.key), Shows: true}
	read := func(out redlock.Outcome) {
		if acquired = out; out.Err != nil {
			done(out, out.Err)
			return
		}
		r.one.noteSeen(r.key, out.State)
		p.run(get, func(out redlock.Outcome) { seen = out; done(out, out.Err) })
	}
	p.run(r.acquireSwap(token), read).Follow()
}

// tryImpatiently closes its connection before the reply, and reads the key through any proxy. A client that
// finds its own token holds the lock. It reads once more when the acquire has ended, so that it
// leaves no lock behind.
func (r *race) tryImpatiently(token string) {
	look := func() {
		r.trying++
		r.swap("GET "+token, redlock.Swap{Key: []byte(r.key), Shows: true}, func(out redlock.Outcome, _ bool) {
			r.one.noteSeen(r.key, out.State)
			r.tried(token, string(out.State.Value) == token)
		})
	}
	ended := false
	op := r.swap("acquire "+token, r.acquireSwap(token), func(out redlock.Outcome, ok bool) {
		if ended = true; !ok {
			look()
		}
		r.tried(token, got(&out))
	})
	r.AfterFunc(r.between(0, []float64{12, 120, 1200}[r.rand.IntN(3)]), func() {
		if !ended {
			op.HangUp()
			look()
		}
	})
}
