package hosts

import (
	"testing"
	"time"
)

// scene is a cluster under traffic.
type scene struct {
	*cluster
	ledger  *ledger
	traffic *traffic
}

// startScene returns once every workload has entries in the ledger.
func startScene(t *testing.T, server string, serverArgs ...string) *scene {
	t.Helper()
	s := &scene{cluster: startCluster(t, server, serverArgs...), ledger: &ledger{}}
	s.traffic = startTraffic(t, s.ledger, s.proxies...)
	s.traffic.awaitProgress(t)
	return s
}

// wantRecovery checks that locking resumes with every lock, and that all masters vote again.
func (s *scene) wantRecovery(t *testing.T) {
	t.Helper()
	began := time.Now()
	s.traffic.awaitProgress(t)
	resumed := time.Since(began)
	awaitVotes(t, len(s.masters), s.proxies...)
	t.Logf("all workloads ran after %.1f s, and all masters voted after %.1f s", resumed.Seconds(), time.Since(began).Seconds())
	for _, p := range s.proxies {
		s.ledger.audit(t, p)
	}
}
