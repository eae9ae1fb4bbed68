//go:build linux

package caller

import (
	"slices"
	"time"

	"redlock-proxy/integration/torture/internal/wakeup"
	"redlock-proxy/integration/torture/ledger"
)

// A waiter counts as asleep after so many reads in a row, one per interval, have found the same
// state. Counting reads gives a slow machine more time. Nothing else uses the key, so a waiter that
// has missed its release sleeps for good.
const (
	probeInterval = time.Second
	probes        = 5
)

// waiting is a job that passes a lock, or permits, from waiter to waiter. One goroutine takes all
// steps in turn, so every waiter is blocked before a release, and none leaves during one.
type waiting struct {
	*job
	style    waitStyle
	apart    bool          // all waiters use the proxy that the first holder does not
	interval time.Duration // between probes
	arrivals chan arrival
	ended    chan struct{}

	holder  holder
	waiters []*waiter // in order of arrival
	history wakeup.History
	unsure  bool // an acquire or release had an unknown outcome, so the key may be undecidable
}

type holder struct {
	token string
	proxy int
	hold  *ledger.Hold // nil for a semaphore
}

func (j *job) newWaiting(s waitStyle, apart bool) *waiting {
	j.ttl = waitedTTL
	return &waiting{job: j, style: s, apart: apart, interval: probeInterval,
		arrivals: make(chan arrival), ended: make(chan struct{}), history: wakeup.History{Mechanism: s.mechanism}}
}

// run keeps the lock until the first release is due, and then hands it over until nobody waits.
// A method that returns false ends the job.
func (q *waiting) run(due <-chan struct{}) {
	defer q.judge()
	if !q.take(q.home, ledger.Wrong) {
		return
	}
	for range 1 + q.wakesAtOnce() + q.rand.IntN(2) {
		q.join()
	}
	for q.hold(due) && q.handOver() {
		if q.load.countHandOver(q.style.name); len(q.waiters) < q.wakesAtOnce() {
			q.finish()
			return
		}
		due = q.shortly()
	}
}

// wakesAtOnce is how many waiters a release needs.
func (q *waiting) wakesAtOnce() int { return max(1, len(q.style.commands(q.key, "").elements)) }

// shortly returns a channel that is closed after a random time, or at the next burst.
func (q *waiting) shortly() <-chan struct{} {
	return q.load.nextBurst(between(q.rand, 50*time.Millisecond, 2*time.Second))
}

// take acquires the free lock with a new token. A denial is a finding of the given kind.
func (q *waiting) take(proxy int, denial ledger.Kind) bool {
	q.holder = holder{token: q.token(), proxy: proxy}
	c := q.style.commands(q.key, q.holder.token)
	if c.acquire == nil {
		return true
	}
	switch op := q.call(proxy, c.acquire...); {
	case !op.Answered():
	case c.denied(op.Reply):
		q.find(denial, op, "a free lock is denied")
	default:
		q.grant(op)
	}
	return q.holder.hold != nil
}

func (q *waiting) grant(op ledger.Op) {
	q.holder.hold = q.crew.Ledger.Grant(op.Client, q.key, q.holder.token, waitedTTL, op.Sent, op.Arrived)
}

// join adds a waiter.
func (q *waiting) join() {
	proxy := q.home + 1
	if !q.apart {
		proxy = q.proxy()
	}
	w := q.newWaiter(proxy)
	q.waiters = append(q.waiters, w)
	w.begin(q.style.mechanism, q.style.commands(q.key, w.token).wait, func(a arrival) {
		select {
		case q.arrivals <- a:
		case <-q.ended:
		}
	})
}

// hold keeps the lock until its release is due. Sometimes a waiter leaves meanwhile, or one joins
// at the last moment.
func (q *waiting) hold(due <-chan struct{}) bool {
	if len(q.waiters) > q.wakesAtOnce() && q.chance(15) {
		q.leave()
	}
	for due != nil || q.leaving() {
		select {
		case <-due:
			due = nil
		case a := <-q.arrivals:
			if !q.wakeEarly(a) {
				return false
			}
		}
	}
	if q.chance(10) {
		q.join()
	}
	return true
}

// wakeEarly handles an arrival while the lock is held. The history shows whether an element was left over.
func (q *waiting) wakeEarly(a arrival) bool {
	if q.isMessage(a) || !q.end(a) { // a message may arrive twice
		return true
	}
	w := a.waiter
	if w.Outcome == wakeup.Woken && q.style.mechanism == wakeup.Queue {
		q.holder.token = w.token
		q.grant(w.Op) // the ledger reports the second holder
		return false
	}
	if w.Left != 0 {
		return true
	}
	if w.Outcome != wakeup.Woken && !w.interrupted() {
		return false
	}
	q.join()
	return true
}

// isMessage reports whether an arrival is a message to a subscriber that stays.
func (q *waiting) isMessage(a arrival) bool {
	return q.style.mechanism == wakeup.Message && ledger.Op{Reply: a.text}.Answered() && a.waiter.Left == 0
}

// leave disconnects the oldest waiter, who is most likely to get the next element.
func (q *waiting) leave() { q.waiters[0].hangUp() }

func (q *waiting) leaving() bool {
	return slices.ContainsFunc(q.waiters, func(w *waiter) bool { return w.Left != 0 })
}

// end records the end of a wait. It reports false if that had ended before.
func (q *waiting) end(a arrival) bool {
	w := a.waiter
	if !slices.Contains(q.waiters, w) {
		return false
	}
	w.settle(q.style.mechanism, a)
	q.remove(w)
	switch {
	case w.interrupted() || q.mayBeUndecidable():
	case w.Left != 0 && q.style.mechanism == wakeup.Queue: // the proxy abandons the acquire with an error
	case w.Outcome == wakeup.Unknown:
		q.find(ledger.Error, w.Op, "the wait fails")
	case w.Outcome == wakeup.Nothing && w.Left == 0:
		q.find(ledger.Wrong, w.Op, "a wait without a timeout ends")
	}
	return true
}

func (q *waiting) remove(w *waiter) {
	w.close()
	q.waiters = slices.DeleteFunc(q.waiters, func(other *waiter) bool { return other == w })
	q.record(w)
}

func (q *waiting) record(w *waiter) {
	q.history.Waits = append(q.history.Waits, w.Wait)
	q.crew.Ledger.Note(q.key, w.Op)
}

// release reports false if it was denied.
func (q *waiting) release() (ledger.Op, bool) {
	return q.releaseWith(q.style.commands(q.key, q.holder.token))
}

func (q *waiting) releaseWith(c waitCommands) (ledger.Op, bool) {
	if q.holder.hold != nil {
		q.holder.hold.GiveUp()
	}
	op := q.call(q.holder.proxy, c.release...)
	q.load.released()
	if op.Answered() && c.released != "" && op.Reply != c.released {
		q.find(ledger.Lost, op, "the release is denied")
		return op, false
	}
	q.unsure = q.unsure || !op.Answered()
	q.history.Releases = append(q.history.Releases, wakeup.Release{Op: op, Elements: c.elements})
	return op, true
}

// finish ends a job whose waiters have all been served. Its release pushes nothing, so that a
// surplus signal stays in the list for the audit.
func (q *waiting) finish() {
	switch q.style.mechanism {
	case wakeup.Signal:
		q.releaseWith(waitCommands{release: releases[0](q.key, q.holder.token), released: ":1"})
	case wakeup.Message, wakeup.Queue:
		q.release()
	}
	q.audit()
}

// audit reads the elements that nobody has taken.
func (q *waiting) audit() {
	if list := q.style.commands(q.key, "").list; list != "" {
		if op := q.observe("LRANGE", list, "0", "-1"); op.Answered() {
			q.history.Audited, q.history.Remaining = true, elementsOf(op.Reply)
		}
	}
}

func (q *waiting) mayBeUndecidable() bool { return q.unsure && !q.crew.Strict }

// observe sends a read of the checker. It demands nothing of a key that may be undecidable.
func (q *waiting) observe(args ...string) ledger.Op {
	if !q.mayBeUndecidable() {
		return q.call(q.proxy(), args...)
	}
	c := q.load.get(q.proxy())
	defer q.load.put(c)
	op := ledger.Op{Client: q.name, Proxy: c.to.proxy, Command: brief(args), Sent: q.crew.Ledger.Now()}
	c.send(pipeline{args})
	op.Reply, op.Arrived = c.receive(), q.crew.Ledger.Now()
	q.crew.Ledger.Note(q.key, op)
	return op
}

// judge disconnects the remaining waiters, and checks the history.
func (q *waiting) judge() {
	close(q.ended)
	for len(q.waiters) > 0 {
		w := q.waiters[0]
		w.Reply, w.Arrived = "no reply", q.crew.Ledger.Now()
		q.remove(w)
	}
	for _, f := range q.history.Check() {
		q.find(f.Kind, f.Op, f.What)
	}
}
