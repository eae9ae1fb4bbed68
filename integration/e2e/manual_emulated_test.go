package e2e

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestTheReadmesOnArm64 repeats the examples of the README and the manual with an emulated arm64 proxy.
func TestTheReadmesOnArm64(t *testing.T) {
	tier.Set(t, tier.Arm64)
	emulated, err := harness.BuildArm64("../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	// This test is not parallel, so no other test runs until the binary is restored.
	native := binary
	binary = emulated
	t.Cleanup(func() { binary = native })

	t.Run("commands", TestTheReadmesCommands)
	t.Run("three masters", TestTheReadmesThreeMasters)
}
