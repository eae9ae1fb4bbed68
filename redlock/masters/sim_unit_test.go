package masters

import (
	"testing"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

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
