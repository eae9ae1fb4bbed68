//go:build linux

package caller

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// workload is a kind of job in the paced load.
type workload struct {
	name      string
	perSecond int
	run       func(*job)
}

var workloads = []workload{
	{"alone", 4, func(j *job) { j.alone(scriptStyle) }},
	{"watch", 2, func(j *job) { j.alone(watchStyle) }},
	{"race", 6, func(j *job) { j.race(j.stringStyle()) }},
	{"race+get", 2, func(j *job) { j.race(j.stringStyle(), []string{"GET", j.key}) }},
	{"race+pttl", 2, func(j *job) { j.race(j.stringStyle(), []string{"PTTL", j.key}) }},
	{"handover", 4, (*job).handOver},
	{"hash", 2, func(j *job) { j.alone(hashStyle) }},
	{"hash-race", 2, func(j *job) { j.race(hashStyle) }},
	{"pair", 1, func(j *job) { j.alone(pairStyle) }},
	{"pair-race", 1, func(j *job) { j.race(pairStyle) }},
	{"limiter", 2, (*job).limitRate},
	{"token", 3, (*job).claimToken},
	{"watch-free", 2, (*job).watchFreeLock},
}

func (j *job) stringStyle() style { return pick(j, scriptStyle, scriptStyle, watchStyle, deleteStyle) }

func (j *job) alone(s style) {
	if l := j.newLock(s, j.home); l.takeNew() {
		l.use()
	}
}

// race acquires through both proxies at once, with reads pipelined after each acquire.
func (j *job) race(s style, reads ...[]string) {
	a, b := j.newLock(s, j.home), j.newLock(s, j.home+1)
	ops := j.callAtOnce(append(pipeline{a.commands.acquire}, reads...), append(pipeline{b.commands.acquire}, reads...))
	a.settle(ops[0][0])
	b.settle(ops[1][0])
	switch winners := slices.DeleteFunc([]*lock{a, b}, func(l *lock) bool { return !l.granted() }); {
	case len(winners) == 1:
		j.checkReads(winners[0], ops[0])
		j.checkReads(winners[0], ops[1])
		winners[0].use()
	case len(winners) == 0 && ops[0][0].Answered() && ops[1][0].Answered():
		j.find(ledger.Wrong, ops[0][0], ledger.NoWinner)
	}
}

// checkReads takes a contender's acquire and the reads after it.
func (j *job) checkReads(winner *lock, ops []ledger.Op) {
	for _, read := range ops[1:] {
		shown := read.Reply == strconv.Quote(winner.token) || integerReply(read) > 0
		if !shown && ops[0].Answered() && read.Answered() && winner.hold.Left() > 0 {
			j.find(ledger.Wrong, read, ledger.WinnerNotShown)
		}
	}
}

// integerReply returns 0 for a reply that is not an integer.
func integerReply(op ledger.Op) int {
	n, _ := strconv.Atoi(strings.TrimPrefix(op.Reply, ":"))
	return n
}

func (j *job) handOver() {
	l := j.newLock(scriptStyle, j.home)
	if !l.takeNew() {
		return
	}
	for range 2 {
		time.Sleep(50 * time.Millisecond)
		next := l.rival()
		if !j.pass(l, next) {
			return
		}
		l = next
	}
	l.use()
}

// pass lets the next client ask just after the release, or during it and again after it.
func (j *job) pass(holder, next *lock) bool {
	var early ledger.Op
	var asking sync.WaitGroup
	if j.chance(50) {
		asking.Go(func() { early = next.acquire() })
	}
	released := holder.release()
	asking.Wait()
	return released && early.Reply != ledger.Interrupted && (next.granted() || next.takeReleased())
}

// limitRate increments a fixed-window counter through both proxies at once.
func (j *job) limitRate() {
	increment := pipeline{{"EVAL", windowScript, "1", j.key, millis(lease)}}
	var ops []ledger.Op
	for range 3 {
		ops = append(ops, slices.Concat(j.callAtOnce(increment, increment)...)...)
		time.Sleep(400 * time.Millisecond)
	}
	seen := map[int]bool{}
	for _, op := range ops {
		n := integerReply(op)
		if op.Answered() && op.Arrived < ops[0].Sent+lease && (seen[n] || n < 1 || n > len(ops)) {
			j.find(ledger.Wrong, op, fmt.Sprintf("the count repeats, or is not within 1 to %d", len(ops)))
		}
		seen[n] = true
	}
}

// claimToken claims a one-time token through both proxies at once, and again later.
func (j *job) claimToken() {
	issue := j.call(j.home, "SET", j.key, "v", "PX", millis(lease))
	if !issue.Answered() {
		return
	}
	j.sleep(0, 1200*time.Millisecond)
	claim := []string{pick(j, "GETDEL", "DEL"), j.key}
	ops := slices.Concat(j.callAtOnce(pipeline{claim}, pipeline{claim})...)
	missed := func(op ledger.Op) bool { return op.Reply != `"v"` && op.Reply != ":1" }
	denied := func(op ledger.Op) bool { return missed(op) && op.Answered() && op.Arrived < issue.Sent+lease }
	if denied(ops[0]) && denied(ops[1]) {
		j.find(ledger.Wrong, ops[0], "nobody gets the token")
	}
	time.Sleep(time.Second)
	if claims := slices.DeleteFunc(append(ops, j.call(j.home, claim...)), missed); len(claims) > 1 {
		j.find(ledger.Wrong, claims[1], "the token is claimed twice")
	}
}

// watchFreeLock watches a free lock. Half of the time, a client of another proxy then acquires and
// releases it. EXEC must return nil in exactly that case.
func (j *job) watchFreeLock() { j.watchAround(j.chance(50)) }

func (j *job) watchAround(write bool) {
	c := j.load.get(j.home)
	defer j.load.put(c)
	watch := j.begin(c, pipeline{{"WATCH", j.key}})()[0]
	written := false
	if write && watch.Answered() {
		l := j.newLock(scriptStyle, j.home+1)
		if written = l.takeNew(); written {
			l.hold.GiveUp()
			j.call(l.proxy, l.commands.release...)
		}
	}
	exec := j.begin(c, pipeline{{"MULTI"}, {"EXISTS", j.key}, {"EXEC"}})()[2]
	switch aborted := exec.Reply == "*-1"; {
	case !watch.Answered() || !exec.Answered():
	case written && !aborted:
		j.find(ledger.Wrong, exec, "EXEC misses a write of its watched key")
	case !write && aborted:
		j.find(ledger.Wrong, exec, "EXEC returns nil without a write")
	}
}

// lead holds one lock from before the fault until after the recovery.
func (j *job) lead(ctx context.Context) {
	styles := []style{scriptStyle, hashStyle, pairStyle}
	l := j.newLock(styles[j.home%len(styles)], j.home)
	if !l.takeNew() {
		return
	}
	for ctx.Err() == nil {
		if time.Sleep(lease / 4); !l.renew() || !l.deniesRival() {
			return
		}
	}
	l.finish()
}
