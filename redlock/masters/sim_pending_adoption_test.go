package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

// duringAdoption calls release between the Prepare and the Accept of proxy 1's next command, and
// then read. The release deletes the frozen copies, but continues only after the Accept.
func (e *episode) duringAdoption(release, read func()) {
	e.beforeAccept = func() {
		e.isolate(1, 100)
		for _, l := range e.proxies[0].links {
			l.back = e.now + millis(150)
		}
		e.at(2, func() { e.on(0); release() })
		e.at(10, func() { e.on(2); read() })
	}
	e.on(1)
}

// readDuringAdoption must not find a key absent that an APPEND then finds with its lock.
func readDuringAdoption(key string) func(*episode) {
	return func(e *episode) {
		absent, released := false, false
		e.key = key
		e.on(0).mustApply(0, lockSwap(key, "1"))
		e.at(10, func() {
			e.duringAdoption(func() {
				e.swap("release", unlockSwap(key, "1"), func(out redlock.Outcome, _ bool) { released = out.Applied })
			}, func() {
				e.get(key, func(value string) { absent = value == "" })
			})
			e.script([]string{"APPEND " + key + " 2"}, func([]keyspace.Reply, bool) {})
		})
		e.verify = func() {
			if absent && !released || e.unknown > 0 {
				e.fault("%s: read as absent: %v, released: %v, errors: %d", key, absent, released, e.unknown)
			}
		}
	}
}

func withOldReads(scene func(*episode)) keyspaceSchedule {
	return keyspaceScene(func(e *episode) {
		e.cfg.oldReads = true
		scene(e)
	})
}

func TestReadWaitsForAPendingAdoption(t *testing.T) {
	for _, key := range []string{"k", "{t}k"} {
		scene := readDuringAdoption(key)
		checkSeeds(t, 4, keyspaceScene(scene))
		firstViolation(t, func(seed uint64) *sim { return withOldReads(scene)(seed, rules.Off{}) })
	}
}

// A read through release 0.4.0 can miss a pending adoption. That must not give a token a second winner.
func TestClaimsDuringAnAdoption(t *testing.T) {
	scene := func(e *episode) {
		e.on(0).issueToken(func(k *oneTimeToken) {
			e.duringAdoption(func() { k.release(func() {}) }, func() { k.watch(func() {}) })
			k.del(func() {})
		})
	}
	report(t, 1, keyspaceScene(scene)(1, rules.Off{}))
	report(t, 1, withOldReads(scene)(1, rules.Off{}))
}
