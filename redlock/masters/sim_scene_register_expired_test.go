package masters

import (
	"fmt"
	"testing"

	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// In these scenes the reply to a counter's creation is held up for longer than its TTL of 100 ms.

// lateCounter creates {a}count through proxy 0. It calls meanwhile after some milliseconds, and renews
// the late reply when that is done. It checks whether the reply succeeds and the counter exists.
func (e *episode) lateCounter(ms int, meanwhile func(done func()), restarts bool) {
	p, create := e.proxies[0], scriptTask("INCR {a}count", "PEXPIRE {a}count 100")
	check := func(_ keystore.Result, err error) {
		e.on(1).script([]string{"EXISTS {a}count"}, func(replies []keyspace.Reply, ok bool) {
			if e.pending--; !ok || (replies[0].Int == 1) != restarts || (err == nil) != restarts {
				e.fault("the late reply got %v, and EXISTS %v; want restarted = %v", err, replies, restarts)
			}
		})
	}
	create.Done = func(late keystore.Result, _ error) {
		e.at(ms, func() { meanwhile(func() { p.keys.Renew(late, check) }) })
	}
	e.pending++
	e.on(1).script([]string{"SET {b}lease x PX 60000"}, func([]keyspace.Reply, bool) { p.keys.Do(create) })
}

// findsExpired returns a task that runs EXISTS on the counter, and then other commands.
func (e *episode) findsExpired(done func(), commands ...string) *keystore.Task {
	t := scriptTask(append([]string{"EXISTS {a}count"}, commands...)...)
	t.ReadOnly = true
	t.Done = func(r keystore.Result, err error) {
		if replies, _ := r.Reply.([]keyspace.Reply); err != nil || replies[0].Int != 0 {
			e.fault("got %v, %v; want the counter to have expired", replies, err)
		}
		e.AfterFunc(0, done)
	}
	return t
}

// oneFollower is a [keystore.Followers].
type oneFollower struct{ task *keystore.Task }

func (f oneFollower) Tasks() []*keystore.Task { return []*keystore.Task{f.task} }
func (oneFollower) Size(any) int              { return 0 }

// expiryReaders are the ways in which a client can find the counter expired.
var expiryReaders = map[string]func(e *episode, done func()){
	"another proxy":  func(e *episode, done func()) { e.proxies[1].keys.Do(e.findsExpired(done)) },
	"the same proxy": func(e *episode, done func()) { e.proxies[0].keys.Do(e.findsExpired(done)) },
	"two groups":     func(e *episode, done func()) { e.proxies[1].keys.Do(e.findsExpired(done, "EXISTS {b}lease")) },
	"a renewal in another group": func(e *episode, done func()) {
		t := e.findsExpired(done, "PEXPIRE {b}lease 60000")
		t.ReadOnly = false
		e.proxies[1].keys.Do(t)
	},
	"a pipeline": func(e *episode, done func()) {
		leader, follower := scriptTask("EXISTS {a}other"), e.findsExpired(done)
		leader.Keys = append(leader.Keys, follower.Keys...)
		leader.ReadOnly, leader.Followers = true, oneFollower{follower}
		e.proxies[1].keys.Do(leader)
	},
}

func TestSimulatedExpiredKeyStaysExpired(t *testing.T) {
	const inGrace, afterGrace = 101, 200
	for name, read := range expiryReaders {
		for _, ms := range []int{inGrace, afterGrace} {
			t.Run(fmt.Sprintf("%s/%d ms", name, ms), func(t *testing.T) {
				run := keyspaceScene(func(e *episode) { e.lateCounter(ms, func(done func()) { read(e, done) }, false) })
				checkSeeds(t, 4, run)
				firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Expired: true}) })
			})
		}
	}
}

func TestSimulatedLateCounterWithoutAReaderIsRestarted(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) { e.lateCounter(200, func(done func()) { done() }, true) }))
}

// A transaction would make a read of many groups take seconds whenever one of its keys has expired.
func TestSimulatedExpiryIsStoredOnceAndWithoutATransaction(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		stats := &e.proxies[1].register.Stats
		read := func(then func(rounds uint64)) {
			operations, rounds := stats.Operations.Load(), stats.Rounds.Load()
			e.proxies[1].keys.Do(e.findsExpired(func() {
				if n := stats.Operations.Load() - operations; n != 4 {
					e.fault("got %d operations, want two reads of each group", n)
				}
				then(uint64(stats.Rounds.Load() - rounds))
			}, "EXISTS {b}lease"))
		}
		e.on(0).script([]string{"INCR {a}count", "PEXPIRE {a}count 100", "INCR {a}total"}, func([]keyspace.Reply, bool) {})
		e.at(200, func() { read(func(uint64) {}) })
		e.at(400, func() {
			read(func(rounds uint64) {
				if rounds != 4 {
					e.fault("the second read took %d rounds, want no write", rounds)
				}
			})
		})
	}))
}
