package e2e

import (
	"fmt"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Each proxy computes the map of slots on its own. If two versions disagreed on it, they could
// redirect a client back and forth during a rolling upgrade.
func TestClusterSlotsBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m, oldPort, currentPort := startMasters(t, 1), freeAddr(t), freeAddr(t)
	startReady(t, releasedBinary(t, harness.LastRelease), m, "--cluster-listen", oldPort)
	startReady(t, binary, m, "--cluster-listen", currentPort)
	old, current := dial(t, oldPort), dial(t, currentPort)
	awaitNodes(t, old, oldPort, currentPort)
	awaitNodes(t, current, oldPort, currentPort)
	eventually(t, soon, func() error { // the map changes while a proxy joins
		got, want := on(t, current, "CLUSTER", "SLOTS"), on(t, old, "CLUSTER", "SLOTS")
		return errorUnless(got == want, fmt.Sprintf("got the slots %s, but the last release has %s", got, want))
	})
}
