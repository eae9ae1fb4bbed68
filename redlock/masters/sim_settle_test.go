package masters

import (
	"fmt"
	"testing"

	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

// failedRelease has proxy 0 delete a lock on master 0 only. After the error, its holder finds
// the lock on the other two masters. Then a rival asks master 0.
func failedRelease(idle, reader int, readOnly bool) func(*episode) {
	return func(e *episode) {
		outage := int(e.cfg.times().RegisterOp().Milliseconds()) + 30
		e.healthyFrom += millis(outage + e.roundsMs(2))
		held := false
		read := func(_ []keyspace.Reply, ok bool) {
			if ok {
				e.fault("the release succeeded without a quorum")
			}
			reconnected := int((e.proxies[0].links[1].blocked - e.now).Milliseconds()) + 150
			e.block(0, 0, reconnected+e.roundsMs(2))
			e.block(1, 0, reconnected+e.roundsMs(2))
			e.at(reconnected, func() { e.readHolder(reader, readOnly, &held) })
		}
		e.on(0).script([]string{"HSET " + e.key + " holder 1"}, func([]keyspace.Reply, bool) {
			e.at(idle, func() {
				e.beforeAccept = func() { e.block(0, 1, outage); e.block(0, 2, outage) }
				e.script([]string{"DEL " + e.key}, read)
			})
		})
		e.verify = func() {
			e.block(2, 2, 20)
			e.on(2).script([]string{"HSETNX " + e.key + " holder 2"}, func(r []keyspace.Reply, ok bool) {
				if !held || !ok || r[0].Int != 0 {
					e.fault("the holder saw its lock: %v; the rival got %v, ok %v", held, r, ok)
				}
			})
		}
	}
}

func (e *episode) readHolder(proxy int, readOnly bool, held *bool) {
	t := scriptTask("HEXISTS " + e.key + " holder")
	run := t.Run
	t.ReadOnly, t.Run = readOnly, func(keys *keyspace.Keys) any {
		replies := run(keys).([]keyspace.Reply)
		*held = replies[0].Int == 1
		return replies
	}
	e.proxies[proxy].keys.Do(t)
}

func TestFailedReleaseStaysFailedAfterARead(t *testing.T) {
	for _, idle := range []int{1, 100} { // with and without a promise made ahead
		for reader := range 2 {
			for _, readOnly := range []bool{true, false} {
				t.Run(fmt.Sprintf("idle %d ms, proxy %d, read-only %v", idle, reader, readOnly), func(t *testing.T) {
					run := keyspaceScene(failedRelease(idle, reader, readOnly))
					checkSeeds(t, 4, run)
					if len(run(1, rules.Off{Settled: true, Heal: true}).faults) == 0 {
						t.Error("the scene also passes without settling")
					}
					report(t, 1, run(1, rules.Off{Heal: true}))
				})
			}
		}
	}
}
