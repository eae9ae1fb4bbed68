//go:build linux

package caller

import (
	"context"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

const (
	// failoverTTL is Redisson's lease. It outlasts a cell, so expiry hides nothing.
	failoverTTL = 30 * time.Second
	// rivalInterval is the time between a rival's attempts on a lock that stays held.
	rivalInterval = 500 * time.Millisecond
)

// lockForm is a kind of lock whose release can match the next lock of the same client.
type lockForm struct {
	name             string
	acquire, release func(key, token string) []string
	granted          string // the reply to a successful acquire
	reentrant        bool
}

var lockForms = []lockForm{
	{name: "hash", acquire: hashCall(reentrantAcquireScript), release: hashCall(reentrantReleaseScript), granted: "$-1", reentrant: true},
	{name: "token", acquire: acquireString, release: releases[0], granted: "+OK"},
	{name: "del", acquire: acquireString, release: func(key, _ string) []string { return []string{"DEL", key} }, granted: "+OK"},
}

func acquireString(key, token string) []string { return acquire(key, token, failoverTTL) }

func hashCall(script string) func(key, token string) []string {
	return func(key, token string) []string {
		return []string{"EVAL", script, "1", key, token, millis(failoverTTL)}
	}
}

// timing is where in its cycle a fault is likely to find a client.
type timing int

const (
	duringRelease timing = iota // a burst ends its hold
	beforeRelease               // it locks again at once
	beforeAcquire               // it holds briefly, and then pauses
	timings
)

// mover is a client of a [Failover] load. Only it and its rival use its key, and never at once.
type mover struct {
	*caller
	load   *Failover
	form   lockForm
	habit  habit
	timing timing
	key    string
	owner  string // the token of its locks

	first, second, current *route

	hold *ledger.Hold // its latest lock
	// unsure is set by an acquire with an unknown outcome, which may take effect at any later time.
	unsure bool
}

func (f *Failover) newMover(c *caller, form lockForm, h habit) *mover {
	m := &mover{caller: c, load: f, form: form, habit: h, timing: timing(c.number), key: c.name, owner: c.token()}
	m.first = &route{proxy: failingProxy, addr: f.crew.Proxies[failingProxy], timeout: between(c.rand, shortestTimeout, longestTimeout)}
	m.second = &route{proxy: survivingProxy, addr: f.crew.Proxies[survivingProxy], timeout: hangTimeout}
	m.current = m.first
	return m
}

// repeatAndLockAgain is a client with one token, as a thread of Redisson is. After a failure it
// releases the lock through the second proxy, acquires it again, and keeps it beyond the recovery.
func (m *mover) repeatAndLockAgain(ctx context.Context) {
	failed, ok := m.cycleUntilFailure(ctx)
	if !ok {
		return
	}
	m.move(failed)
	if !m.call(m.form.release(m.key, m.owner)).Answered() {
		return
	}
	if _, granted := m.acquire(); !granted {
		return
	}
	if !m.unsure && !m.load.back.Load() {
		m.load.update(func() { m.load.relocked[m.form.name]++ })
	}
	m.keep(ctx)
}

// repeatNothing is a client without retries. A lock stays held if its release fails, so the client
// continues with another key. A drain must not cause that, because it can choose when to disconnect.
func (m *mover) repeatNothing(ctx context.Context) {
	failed, ok := m.cycleUntilFailure(ctx)
	if !ok {
		return
	}
	m.move(failed)
	if !m.unsure {
		m.load.update(func() { m.load.givenUp++ })
	}
	if op := m.call([]string{"EXISTS", m.key}); op.Reply == ":1" && m.load.drained.Load() {
		m.find(ledger.Stuck, failed, "a drain leaves the lock held")
	}
	m.key, m.unsure = m.key+":next", false
	if _, granted := m.acquire(); granted {
		m.keep(ctx)
	}
}

// cycleUntilFailure acquires and releases the lock until the failing proxy interrupts a command,
// and returns that command. It reports false if the run ends first, or after a finding.
func (m *mover) cycleUntilFailure(ctx context.Context) (failed ledger.Op, ok bool) {
	for ctx.Err() == nil {
		op, granted := m.acquire()
		if !granted {
			m.unsure = true
			return op, op.Reply == ledger.Interrupted
		}
		m.work()
		if op = m.release(); !op.Answered() {
			return op, op.Reply == ledger.Interrupted
		}
		if m.timing == beforeAcquire {
			m.sleep(200*time.Millisecond, 500*time.Millisecond)
		}
	}
	return ledger.Op{}, false
}

// work holds the lock for a moment.
func (m *mover) work() {
	length := between(m.rand, 100*time.Millisecond, 300*time.Millisecond)
	if m.timing == beforeAcquire {
		length /= 10
	}
	var burst <-chan struct{}
	if m.timing == duringRelease && !m.load.failed.Load() {
		burst = m.load.burst
	}
	select {
	case <-burst:
	case <-time.After(length):
	}
}

// acquire takes the lock, which is free unless an earlier acquire had an unknown outcome.
func (m *mover) acquire() (op ledger.Op, granted bool) {
	op = m.call(m.form.acquire(m.key, m.owner))
	if op.Reply == m.form.granted {
		m.hold = m.crew.Ledger.Grant(m.name, m.key, m.owner, failoverTTL, op.Sent, op.Arrived)
		return op, true
	}
	if op.Answered() && !m.unsure {
		m.find(ledger.Stuck, op, "the lock is unavailable after its release")
	}
	return op, false
}

func (m *mover) release() ledger.Op {
	expiry := m.crew.Ledger.Now() + m.hold.Left()
	m.hold.GiveUp()
	op := m.call(m.form.release(m.key, m.owner))
	switch {
	case op.Reply == ":1", !op.Answered(), op.Arrived >= expiry:
	case op.Reply == ":0" && m.form.reentrant && m.unsure: // the unknown acquire has also entered the lock
	default:
		m.find(ledger.Lost, op, "the release is denied")
	}
	return op
}

// keep holds the lock until the run ends, while a rival tries to take it.
func (m *mover) keep(ctx context.Context) {
	for ended := false; !ended; {
		time.Sleep(rivalInterval)
		ended = ctx.Err() != nil
		rival := m.token()
		if op := m.callThrough(m.second, m.form.acquire(m.key, rival)); op.Reply == m.form.granted {
			m.find(ledger.Second, op, "a rival gets the held lock")
			return
		}
	}
	m.release()
}

func (m *mover) find(kind ledger.Kind, op ledger.Op, what string) {
	m.crew.Ledger.Find(kind, m.key, op, what)
}
