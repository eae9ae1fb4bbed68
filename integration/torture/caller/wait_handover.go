//go:build linux

package caller

import (
	"slices"
	"time"

	"redlock-proxy/integration/torture/internal/wakeup"
	"redlock-proxy/integration/torture/ledger"
)

// handOver releases the lock, and lets a woken waiter take it. Often a waiter leaves just after
// the reply, while its proxy may be popping for it.
func (q *waiting) handOver() bool {
	release, ok := q.release()
	if !ok {
		return false
	}
	if len(q.waiters) > q.wakesAtOnce() && q.chance(70) {
		q.sleep(0, min(4*(release.Arrived-release.Sent), 3*signalTTL/4))
		q.leave()
	}
	woken := q.awaitWakeUps(release)
	switch {
	case len(woken) == 0 || q.unsure:
		return false
	case q.style.mechanism == wakeup.Queue:
		for _, w := range woken {
			q.holder = holder{token: w.token, proxy: w.Proxy}
			q.grant(w.Op)
		}
		return true
	}
	return q.take(woken[0].Proxy, ledger.Stuck)
}

// awaitWakeUps returns the waiters that a release has woken, or nil if one is missing.
func (q *waiting) awaitWakeUps(release ledger.Op) (woken []*waiter) {
	subscribers := slices.Clone(q.waiters)
	pending := func() bool {
		if q.style.mechanism == wakeup.Message {
			return len(subscribers) > 0
		}
		return len(woken) < q.wakesAtOnce() && len(q.waiters) > 0 || q.leaving()
	}
	for pending() {
		a, ok := q.nextArrival()
		if !ok {
			return nil
		}
		w, isMessage := a.waiter, q.isMessage(a)
		if isMessage && (a.at < release.Sent || !slices.Contains(subscribers, w)) {
			continue // a duplicate
		}
		subscribers = slices.DeleteFunc(subscribers, func(other *waiter) bool { return other == w })
		if isMessage && len(woken) > 0 {
			q.staySubscribed(a)
		} else if q.end(a) && q.proceeds(w, release) {
			woken = append(woken, w)
		}
	}
	return woken
}

// staySubscribed records a message to a waiter that does not get the lock this time.
func (q *waiting) staySubscribed(a arrival) {
	w := a.waiter
	w.settle(wakeup.Message, a)
	q.record(w)
	w.Outcome, w.Sent = wakeup.Asleep, a.at
}

// proceeds reports whether a waiter whose wait has ended goes on to hold the lock. A client whose
// connection broke may have had the only signal, so it tries. If no signal can be missed, a new
// waiter replaces it instead.
func (q *waiting) proceeds(w *waiter, release ledger.Op) bool {
	m := q.style.mechanism
	if w.Outcome == wakeup.Woken || m == wakeup.Signal || m == wakeup.Message {
		return w.Outcome != wakeup.Nothing
	}
	q.unsure = q.unsure || m == wakeup.Queue && w.Outcome == wakeup.Unknown && w.Arrived >= release.Sent
	if w.Left == 0 && w.interrupted() {
		q.join()
	}
	return false
}

// nextArrival reports false if the waiters stay asleep. The time in which a proxy is paused does not
// count, because a paused Redis wakes nobody either.
func (q *waiting) nextArrival() (arrival, bool) {
	var state wakeup.State
	for same := 0; ; {
		select {
		case a := <-q.arrivals:
			return a, true
		case <-time.After(q.interval):
		}
		if same == probes {
			q.audit()
			q.history.State = state
			return arrival{}, false
		}
		if q.load.isPaused() {
			same = 0
		} else if now := q.probe(); now == state {
			same++
		} else {
			state, same = now, 1
		}
	}
}

// probe reads whether the lock is free.
func (q *waiting) probe() wakeup.State {
	switch op := q.observe("EXISTS", q.key); {
	case !op.Answered():
		return wakeup.Undecided
	case (op.Reply == ":1") == (q.style.mechanism == wakeup.Permit):
		return wakeup.Free
	}
	return wakeup.Taken
}
