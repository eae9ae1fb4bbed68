package masters

import (
	"testing"
	"time"

	"redlock-proxy/resp/keyspace"
)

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
