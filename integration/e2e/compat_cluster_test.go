package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Each proxy computes the map of slots on its own. If two versions disagreed on it, they could
// redirect a client back and forth during a rolling upgrade.
func TestClusterSlotsBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m, oldPort := startMasters(t, 1), freeAddr(t)
	startReady(t, releasedBinary(t, harness.LastRelease), m, "--cluster-listen", oldPort)
	old := dial(t, oldPort)
	// A proxy's anchor is the slot of its address. With both in one half, one lies in the other proxy's share.
	currentPort := freeAddr(t)
	for inLowerHalf(t, old, currentPort) != inLowerHalf(t, old, oldPort) {
		currentPort = freeAddr(t)
	}
	startReady(t, binary, m, "--cluster-listen", currentPort)
	current := dial(t, currentPort)
	awaitNodes(t, old, oldPort, currentPort)
	awaitNodes(t, current, oldPort, currentPort)
	eventually(t, soon, func() error { // the map changes while a proxy joins
		got, want := on(t, current, "CLUSTER", "SLOTS"), on(t, old, "CLUSTER", "SLOTS")
		return errorUnless(got == want, fmt.Sprintf("got the slots %s, but the last release has %s", got, want))
	})
}

// inLowerHalf reports whether a key belongs to the lower half of the 16,384 slots.
func inLowerHalf(t *testing.T, c *harness.Conn, key string) bool {
	t.Helper()
	slot, err := strconv.Atoi(strings.TrimPrefix(on(t, c, "CLUSTER", "KEYSLOT", key), ":"))
	if err != nil {
		t.Fatalf("CLUSTER KEYSLOT %s: %v", key, err)
	}
	return slot < 8192
}
