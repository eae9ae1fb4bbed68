//go:build linux

package caller

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/internal/cause"
	"redlock-proxy/integration/torture/stage"
)

// This scene reproduces an expected failure. If it finds no duel any more, delete the entry in
// package expected, its recognizer and its description in docs/limits.md.
//
// Each proxy is closest to another master, so simultaneous Prepares split the promises.
// The pauses that follow are random, which is why the scene uses many keys.
func TestDuelingProxiesStillDelayAReply(t *testing.T) {
	const keys, near, far = 80, 160 * time.Millisecond, 190 * time.Millisecond // one way
	servers := startStage(t, stage.Config{Proxies: 3, Flags: harness.ConsensusFlags(), Monitor: true, KeepWrites: true})
	var addrs []string
	for i, proxy := range servers.Proxies {
		for _, network := range proxy.Networks {
			network.Delay(far)
		}
		proxy.Networks[i].Delay(near)
		addrs = append(addrs, proxy.Addr)
	}
	var races sync.WaitGroup
	jobs := make([]*job, keys)
	for i := range jobs {
		j := newTestJob(t, addrs...)
		jobs[i], j.key = j, fmt.Sprint("duel:", i)
		acquire := func(token string) pipeline { return pipeline{{"SET", j.key, token, "NX", "PX", "60000"}} }
		races.Go(func() { j.callAtOnce(acquire("a"), acquire("b"), acquire("c")) })
	}
	races.Wait()

	duels := 0
	for _, j := range jobs {
		duels += countDuels(j, servers)
	}
	if t.Logf("duels delayed %d of %d replies", duels, keys*len(addrs)); duels == 0 {
		t.Error("got no duel, want at least one")
	}
}

func countDuels(j *job, servers *stage.Stage) (duels int) {
	record := j.crew.Ledger
	evidence := cause.Evidence{Key: j.key, Writes: servers.Writes(j.key, record.Start())}
	for _, f := range record.Findings() {
		if cause.IsDuel(f, evidence) {
			duels++
		}
	}
	return duels
}
