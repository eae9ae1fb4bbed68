package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// This file has the workload of WATCH. See "Marks" in redlock/keystore/README.md.

// runOnKey runs a task on the episode's key, and calls then unless it fails.
func (e *episode) runOnKey(what string, t *keystore.Task, then func(keystore.Result)) {
	var result keystore.Result
	p, done := e.request(what, func(ok bool) {
		if ok {
			then(result)
		}
	})
	if p == nil {
		return
	}
	t.Keys = [][]byte{[]byte(e.key)}
	t.Done = func(r keystore.Result, err error) {
		result = r
		done(r.Reply, err)
	}
	p.do(p.caller().owns(t))
}

// markKey is the step of a WATCH in the register.
func (e *episode) markKey(then func(mark uint64)) {
	t := &keystore.Task{Watches: true, Run: func(keys *keyspace.Keys) any { return keys.Print([]byte(e.key)) }}
	e.runOnKey("WATCH", t, func(r keystore.Result) {
		if r.Mark == 0 {
			e.fault("WATCH has left no mark on %s", e.key)
		}
		then(r.Mark)
	})
}

// readMark is the check of an EXEC.
func (e *episode) readMark(then func(mark uint64)) {
	var marks keystore.Marks
	t := &keystore.Task{Marks: &marks, Run: func(*keyspace.Keys) any { return marks.Of([]byte(e.key)) }}
	e.runOnKey("EXEC", t, func(r keystore.Result) { then(r.Reply.(uint64)) })
}

// watchWorkload watches a key that other clients lock and release. They begin in Redlock, and may
// race with the mark. EXEC must find the mark removed if a lock was acquired after WATCH had replied.
// A key without writers must keep its mark.
func watchWorkload(e *episode) {
	var lastGrant time.Duration // the latest time at which an acquire was sent that is known to have succeeded
	writers := e.rand.IntN(3)
	e.clients(writers, 3, func(next func()) {
		token, sent := e.freshToken(), e.now
		e.swap("SET NX", lockSwap(e.key, token), func(out redlock.Outcome, ok bool) {
			if ok && out.Applied {
				lastGrant = max(lastGrant, sent)
			}
			e.swap("release", unlockSwap(e.key, token), func(redlock.Outcome, bool) { next() })
		})
	})
	e.clients(2, 2, func(next func()) {
		began := e.now
		e.markKey(func(mark uint64) {
			watched := e.now
			e.AfterFunc(e.between(0, 30), func() {
				written := lastGrant > watched
				e.readMark(func(found uint64) {
					mayHaveExpired := e.now-began > e.last.keys.MarkInterval()
					switch {
					case written && found == mark:
						e.fault("EXEC has missed a write of %s", e.key)
					case writers == 0 && found != mark && e.cfg.calm && !mayHaveExpired:
						e.fault("%s has lost its mark without a write", e.key)
					}
					next()
				})
			})
		})
	})
}

func TestSimulationOfWatches(t *testing.T) {
	for network, faults := range map[string]func(*keyspaceSim){
		"calm": nil, "delays": (*keyspaceSim).delays, "outages": (*keyspaceSim).outages, "losses": (*keyspaceSim).losses,
	} {
		t.Run(network, func(t *testing.T) { checkSeeds(t, *simKeyspace, keyspaceRaces(watchWorkload, faults)) })
	}
	t.Run("master down", func(t *testing.T) {
		checkSeeds(t, *simKeyspace, func(seed uint64, off rules.Off) *sim {
			s := startRaces(seed, off, watchWorkload, nil)
			s.masters[seed%3].vanish()
			return s.finish(s.cfg.length + s.calmDown())
		})
	})
}
