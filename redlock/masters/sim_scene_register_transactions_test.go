package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// This file has the scenes of "Transactions over several groups" in redlock/keystore/README.md.

// changeBetweenReads runs a script that reads a, b and c, and then runs more commands. It did not
// declare c, and gets to it only after change. valid gets the values of a and c.
func (e *episode) changeBetweenReads(change func(), valid func(a, c string) bool, more ...string) {
	t, first := scriptTask(append([]string{"GET a", "GET b", "GET c"}, more...)...), true
	read := t.Run
	t.Keys, t.Run = t.Keys[:2], func(keys *keyspace.Keys) any {
		if first {
			first = false
			e.isolate(0, 30)
			change()
		}
		return read(keys)
	}
	e.pending++
	t.Done = func(r keystore.Result, err error) {
		e.pending--
		if replies, _ := r.Reply.([]keyspace.Reply); err != nil || !valid(string(replies[0].Text), string(replies[2].Text)) {
			e.fault("a script saw a state that never existed: %+v, %v", replies, err)
		}
	}
	e.proxies[0].keys.Do(t)
}

// transferBetweenReads commits a transaction between a script's reads.
func transferBetweenReads(more ...string) func(*episode) {
	return func(e *episode) {
		e.changeBetweenReads(func() { e.proxies[1].keys.Do(scriptTask("INCR a", "INCR c")) }, func(a, c string) bool { return a == c }, more...)
	}
}

// lockBetweenReads takes a plain lock and then writes a counter, between a script's reads.
func lockBetweenReads(e *episode) {
	e.changeBetweenReads(func() {
		e.try(0, 1, lockSwap("a", "1"), func() { e.proxies[1].keys.Do(scriptTask("INCR c")) })
	}, func(a, c string) bool { return a != "" || c == "" })
}

// transferDuringRenewal commits a transaction when a script has set the TTL of a, but not of c.
func transferDuringRenewal(e *episode) {
	t, runs := scriptTask("GET a", "GET c", "EXPIRE a 60", "EXPIRE c 60"), 0
	renew := t.Run
	t.Run = func(keys *keyspace.Keys) any {
		switch runs++; runs {
		case 1:
			e.isolate(0, 20)
			e.proxies[1].keys.Do(scriptTask("EXPIRE c 30"))
		case 2:
			e.isolate(0, 20)
			e.proxies[1].keys.Do(scriptTask("INCR a", "INCR c"))
		}
		return renew(keys)
	}
	e.pending++
	t.Done = func(r keystore.Result, err error) {
		e.pending--
		if replies, _ := r.Reply.([]keyspace.Reply); err != nil || string(replies[0].Text) != string(replies[1].Text) {
			e.fault("a script saw half of a transaction: %+v, %v", replies, err)
		}
	}
	e.on(1).script([]string{"INCR a", "INCR c"}, func([]keyspace.Reply, bool) { e.proxies[0].keys.Do(t) })
}

// stalledTransfer pauses a transfer's proxy after some rounds of Accepts, and has the next round
// miss its deadline. A reader comes later.
func stalledTransfer(rounds int, stall, reader time.Duration) func(*episode) {
	return func(e *episode) {
		b, accepts := &bank{episode: e, accounts: []*account{{name: "a"}, {name: "b"}, {name: "c"}}}, 0
		e.healthyFrom += stall + reader
		var count func()
		count = func() {
			if accepts++; accepts <= rounds*len(e.masters) {
				e.beforeAccept = count
				return
			}
			e.isolate(0, e.lateMs())
			e.at(0, func() { e.proxies[0].pause(stall) })
			e.on(1).AfterFunc(reader, func() { b.audit(func() {}) })
		}
		e.on(0).beforeAccept = count
		b.deposit(func() {}, booking{b.accounts[0], -7}, booking{b.accounts[1], 1007})
		e.verify = func() { b.audit(func() {}) }
	}
}

// The masters are far away, so the rounds that begin in one millisecond share a round trip.
func TestRoundTripsOfATransaction(t *testing.T) {
	checkSeeds(t, 1, keyspaceScene(func(e *episode) {
		e.cfg.distance = 4 * time.Millisecond
		rounds, seen, trips := &e.proxies[2].register.Stats.Rounds, uint64(0), 0
		for ms := range 900 {
			e.at(ms, func() {
				if rounds.Load() > seen {
					seen, trips = rounds.Load(), trips+1
				}
			})
		}
		for i, want := range []int{7, 5} {
			e.at(300+300*i, func() {
				trips = 0
				e.on(2).script([]string{fmt.Sprint("INCR a", i), fmt.Sprint("INCR b", i)}, func([]keyspace.Reply, bool) {
					if trips != want {
						e.fault("call %d took %d round trips, want %d", i+1, trips, want)
					}
				})
			})
		}
	}))
}

// transactionCompletedByRival pauses a proxy after its commit, until another has applied it.
// The reply must still promise the whole TTL.
func transactionCompletedByRival(e *episode) {
	const ttl = 10_000
	other, replied, accepts := "z"+e.key[1:], false, 0
	var count func()
	count = func() {
		if accepts++; accepts < 4 { // two intents and the commit
			e.at(0, func() { e.beforeAccept = count })
			return
		}
		e.isolate(0, 1100) // its own patches arrive too late
		e.proxies[0].pause(millis(2500))
		e.at(1, func() { e.on(1).script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {}) })
	}
	e.beforeAccept, e.healthyFrom = count, millis(ttl+5000)
	e.on(0).script([]string{"SET " + e.key + " a PX 10000", "SET " + other + " a PX 10000"}, func(_ []keyspace.Reply, ok bool) {
		replied = ok
		e.at(ttl-10, func() { e.want("a") })
	})
	e.verify = func() {
		if e.want(""); !replied {
			e.fault("a committed transaction failed")
		}
	}
}

func TestSimulatedSlowRivals(t *testing.T) {
	for name, scene := range map[string]func(*episode){
		"release of two keys meets the next holder": pairReleaseMeetsNextHolder,
		"transaction completed by a rival":          transactionCompletedByRival,
	} {
		t.Run(name, func(t *testing.T) { checkSeeds(t, 8, keyspaceScene(scene)) })
	}
}

// restartedDuringStall has proxy 0 take {a}lock for 25 ms, and restart that TTL 35 ms later,
// because its reply was held up. Meanwhile a script on two groups stalls in proxy 1, from its
// nth run until the first TTL has ended. check gets the script's first reply.
func restartedDuringStall(e *episode, n int, script *keystore.Task, check func(keyspace.Reply)) {
	holder, restarted := e.proxies[0], false
	run := script.Run
	script.Run = func(keys *keyspace.Keys) any {
		if n--; n == 0 {
			e.isolate(1, 42)
		}
		if n <= 0 {
			keys.Do([][]byte{[]byte("EXISTS"), []byte("{c}undeclared")}, time.Time{})
		}
		return run(keys)
	}
	e.pending++
	script.Done = func(r keystore.Result, err error) {
		if e.pending--; err != nil || !restarted {
			e.fault("the scene did not run as staged: restarted %v, error %v", restarted, err)
			return
		}
		check(r.Reply.([]keyspace.Reply)[0])
	}
	take := scriptTask("SET {a}lock x NX PX 25")
	take.Done = func(late keystore.Result, _ error) {
		e.proxies[1].keys.Do(script)
		e.at(35, func() {
			holder.keys.Renew(late, func(r keystore.Result, err error) { restarted = err == nil && !r.Late(holder.Now()) })
		})
	}
	holder.keys.Do(take)
}

func TestStalledTransactionSeesRestartedTTL(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		// The second run is the first under intents.
		restartedDuringStall(e, 2, scriptTask("SET {a}lock y NX PX 500", "SET {b}other 1"), func(r keyspace.Reply) {
			if r.Kind == keyspace.Status {
				e.fault("a held lock was granted again")
			}
		})
	}))
}

func TestStalledReadSeesRestartedTTL(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		restartedDuringStall(e, 1, scriptTask("GET {a}lock", "GET {b}other"), func(r keyspace.Reply) {
			if string(r.Text) != "x" {
				e.fault("a held lock reads as %q", r.Text)
			}
		})
	}))
}

// The second script is queued while the first one's transaction reserves its primary, b.
// Scripts that share a transaction are answered at the same moment.
func TestQueuedTaskJoinsATransaction(t *testing.T) {
	for key, joins := range map[string]bool{"a": true, "b": false, "c": true} {
		t.Run(key, func(t *testing.T) {
			checkSeeds(t, 2, keyspaceScene(func(e *episode) {
				e.cfg.distance = 4 * time.Millisecond
				var answered [2]time.Duration
				for i, own := range []string{"b", key} {
					e.at(300+6*i, func() {
						e.on(2).script([]string{"INCR shared", "INCR " + own}, func(r []keyspace.Reply, ok bool) {
							if answered[i] = e.now; !ok || r[0].Int != int64(i+1) {
								e.fault("script %d answered %v, ok %v", i+1, r, ok)
							}
						})
					})
				}
				e.verify = func() {
					if (answered[0] == answered[1]) != joins {
						e.fault("the scripts were answered at %v, want a shared transaction: %v", answered, joins)
					}
				}
			}))
		})
	}
}

// waitingTasks are the commands behind a leader on its connection.
type waitingTasks []*keystore.Task

func (w waitingTasks) Tasks() []*keystore.Task { return w }
func (waitingTasks) Size(any) int              { return 0 }

// connection runs tasks in order, as a pipeline does: each leader is offered the tasks behind it.
// answered gets each task's result once, in order.
func (e *episode) connection(p *simProxy, tasks []*keystore.Task, answered func(keystore.Result, error)) {
	if len(tasks) == 0 || p.dead {
		return
	}
	type answer struct {
		keystore.Result
		err error
	}
	var answers []answer
	for i, t := range tasks[1:] {
		t.Done = func(r keystore.Result, err error) {
			if answers = append(answers, answer{r, err}); len(answers) != i+1 {
				e.fault("follower %d is answer %d of its unit", i+1, len(answers))
			}
		}
	}
	leader := *tasks[0]
	leader.Followers, leader.IfStored = waitingTasks(tasks[1:]), false
	leader.Done = func(r keystore.Result, err error) {
		answered(r, err)
		for _, a := range answers {
			answered(a.Result, a.err)
		}
		e.AfterFunc(0, func() { e.connection(p, tasks[1+len(answers):], answered) })
	}
	p.keys.Do(&leader)
}

// unitsInAFault pipelines scripts that count in two groups through two proxies, while a fault begins.
func unitsInAFault(after time.Duration, disturb func(*episode)) func(*episode) {
	return func(e *episode) {
		const perProxy = 8
		counted, answers, unknown := map[int64]bool{}, 0, 0
		for slot := range 2 {
			var tasks []*keystore.Task
			for range perProxy {
				tasks = append(tasks, scriptTask("INCR left", "INCR right"))
			}
			last := int64(0)
			e.connection(e.proxies[slot], tasks, func(r keystore.Result, err error) {
				if answers++; err != nil {
					unknown++
					return
				}
				replies := r.Reply.([]keyspace.Reply)
				n := replies[0].Int
				if n != replies[1].Int || n <= last || counted[n] {
					e.fault("a script through p%d counted %d and %d after %d", slot, n, replies[1].Int, last)
				}
				last, counted[n] = n, true
			})
		}
		e.AfterFunc(after, func() { disturb(e) })
		e.pending++
		e.at(6500, func() {
			e.pending--
			e.on(2).script([]string{"INCRBY left 0", "INCRBY right 0"}, func(replies []keyspace.Reply, ok bool) {
				if !ok || answers < 2*perProxy && !e.proxies[0].dead {
					e.fault("%d scripts were answered, and the last read succeeded: %v", answers, ok)
				} else if n := int(replies[0].Int); n != int(replies[1].Int) || n < len(counted) || n > 2*perProxy {
					e.fault("the keys hold %v after %d known and %d unknown scripts", replies, len(counted), unknown)
				}
			})
		})
	}
}

func TestSimulatedUnitsTakeEffectOnceAndInOrder(t *testing.T) {
	for name, disturb := range map[string]func(*episode){
		"answers are lost": func(e *episode) {
			e.delayAnswers(0, 50, 0, 1, 2)
			e.at(5, func() { e.cut(0, 0, 1500); e.cut(0, 1, 1500); e.cut(0, 2, 1500) })
		},
		"the proxy stalls": func(e *episode) { e.isolate(0, 2500) },
		"links break":      func(e *episode) { e.cut(0, 0, 4000); e.cut(0, 1, 4000) },
		"the proxy dies":   func(e *episode) { e.proxies[0].die() },
	} {
		t.Run(name, func(t *testing.T) {
			for after := time.Duration(0); after < millis(9); after += 200 * time.Microsecond {
				report(t, *simFirst, keyspaceScene(unitsInAFault(after, disturb))(*simFirst, rules.Off{}))
			}
		})
	}
}

// An acquire waits behind a script that declares its key. The unit must leave that key to Redlock.
func TestSimulatedUnitLeavesAStringLockAlone(t *testing.T) {
	checkSeeds(t, 2, keyspaceScene(func(e *episode) {
		swap := lockSwap(e.key, "a")
		acquire := keystore.HandoverTask(&swap, nil)
		acquire.IfStored = true
		acquire.Done = func(keystore.Result, error) { e.fault("the acquire ran in the transaction") }
		leader := scriptTask("INCR left", "INCR right")
		leader.Followers = waitingTasks{acquire}
		e.pending++
		leader.Done = func(keystore.Result, error) {
			q := e.proxies[0].quorum
			q.Start(&redlock.Op{Swap: swap, Unified: true, Done: func(op *redlock.Op) {
				if e.pending--; !op.Outcome.Applied {
					e.fault("Redlock did not grant the lock: %+v", op.Outcome)
				}
				q.Settle(op)
			}}, 0)
		}
		e.proxies[0].keys.Do(leader)
	}))
}
