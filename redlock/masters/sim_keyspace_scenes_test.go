package masters

import (
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

// keyspaceScene returns a schedule whose only faults are those that a scene stages in its first second.
func keyspaceScene(scene func(*episode)) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off})
		s.healthyFrom = time.Second
		s.begin(scene)
		return s.finish(s.healthyFrom)
	}
}

// on sends the following commands through one proxy.
func (e *episode) on(slot int) *episode {
	e.via = e.proxies[slot]
	return e
}

// isolate holds up all traffic of a proxy.
func (s *keyspaceSim) isolate(slot, ms int) {
	for i := range s.masters {
		s.block(slot, i, ms)
	}
}

// minorityWrite runs a command whose Accept reaches only master 0, because proxy 1 dies.
func (e *episode) minorityWrite(command string) {
	e.beforeAccept = func() {
		e.block(1, 1, never)
		e.block(1, 2, never)
		e.at(2, e.proxies[1].die)
	}
	e.proxies[1].keys.Do(scriptTask(command))
}

// adoptedDuringSplitVote has INCR build on a SETNX that never hears of its second copy.
func adoptedDuringSplitVote(e *episode) {
	denied := false
	e.masters[2].set(e.key, []byte("stray"), 30_000)
	e.proxies[0].links[1].back = e.now + millis(100)
	e.on(0).swap("SETNX", lockSwap(e.key, "100"), func(out redlock.Outcome, ok bool) { denied = ok && !out.Applied })
	e.at(5, func() { e.proxies[1].keys.Do(scriptTask("INCR " + e.key)) })
	e.verify = func() {
		e.get(e.key, func(value string) {
			if denied || value != "101" {
				e.fault("the counter is %q, and its SETNX was denied: %v", value, denied)
			}
		})
	}
}

// releaseBesideAdoption releases a lock without the one master that has accepted its adoption.
func releaseBesideAdoption(e *episode) {
	e.try(0, 0, lockSwap(e.key, "1"))
	e.at(5, func() { e.minorityWrite("STRLEN " + e.key) })
	e.at(20, func() {
		e.block(0, 0, never)
		e.on(0).swap("release", unlockSwap(e.key, "1"), func(redlock.Outcome, bool) {})
	})
	e.verify = func() {
		e.block(2, 2, 20)
		e.on(2).get(e.key, func(value string) {
			if value != "" {
				e.fault("a released lock is back")
			}
		})
	}
}

// writeCompletedByAnotherKey has a turn on {t}y complete a write of {t}x, and then waits
// until the freezes of all Prepares have expired.
func writeCompletedByAnotherKey(e *episode) {
	e.minorityWrite("SET {t}x 1")
	e.at(20, func() {
		e.block(0, 2, 20)
		e.proxies[0].keys.Do(scriptTask("INCR {t}y"))
	})
	e.healthyFrom = 12 * time.Second
	e.verify = func() {
		e.on(2).swap("SETNX", lockSwap("{t}x", "2"), func(out redlock.Outcome, _ bool) {
			if out.Applied {
				e.fault("SETNX replaced a value in the register")
			}
		})
	}
}

// transferBetweenReads commits a transfer before a script gets to a key that it did not declare.
func transferBetweenReads(e *episode) {
	t, first := scriptTask("EXISTS a", "EXISTS b", "EXISTS c"), true
	read := t.Run
	t.Keys, t.Run = t.Keys[:2], func(keys *keyspace.Keys) any {
		if first {
			first = false
			e.isolate(0, 30)
			e.proxies[1].keys.Do(scriptTask("DECR a", "INCR c"))
		}
		return read(keys)
	}
	e.pending++
	t.Done = func(r keystore.Result, err error) {
		e.pending--
		if replies, _ := r.Reply.([]keyspace.Reply); err != nil || replies[0].Int != replies[2].Int {
			e.fault("a reader saw half of a transfer: %+v, %v", replies, err)
		}
	}
	e.proxies[0].keys.Do(t)
}

// stalledTransfer isolates a transfer's proxy after some rounds of Accepts. A reader comes later.
func stalledTransfer(rounds, stall, reader int) func(*episode) {
	return func(e *episode) {
		b, accepts := &bank{episode: e, accounts: []string{"a", "b", "c"}}, 0
		var count func()
		count = func() {
			if accepts++; accepts <= rounds*len(e.masters) {
				e.beforeAccept = count
				return
			}
			e.isolate(0, stall)
			e.on(1).at(reader, func() { b.audit(func() {}) })
		}
		e.on(0).beforeAccept = count
		b.deposit(func() {}, "DECRBY a 7", "INCRBY b 1007")
		e.verify = func() { b.audit(func() {}) }
	}
}
