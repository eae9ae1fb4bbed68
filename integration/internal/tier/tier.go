// Package tier assigns a test to a step of integration/run.sh.
//
// A test belongs to the gate's step "integration", unless its first statement names another:
//
//	func TestDenialIsQuick(t *testing.T) {
//		tier.Set(t, tier.Timing) // bounds the time to a denial
//
// A plain go test runs the gate's tests and skips the others. A test that -run selects always runs.
//
// .ci/integration-tests finds these calls in the source text, and rejects a call in any other place.
package tier

import (
	"flag"
	"testing"
)

// A Step is the name of a step of integration/run.sh. Each constant is its step's name in camel case.
type Step string

// Load is the gate's step for tests that saturate the CPUs. It runs them one at a time.
const Load Step = "load"

// These steps of the long tier are for tests that the gate has no time for, or that break its rules.
const (
	// Variants follow the gate's rules, but may wait for long periods. They run six at a time.
	Variants Step = "variants"
	// Slow tests need much CPU time, for load or for builds, and run two at a time.
	Slow Step = "slow"
	// Stress tests saturate the CPUs, and run one at a time.
	Stress Step = "stress"
	// Invariants tests build a proxy with deliberate faults, and run one at a time.
	Invariants Step = "invariants"
	// Timing tests bound real time or use random pauses, and run one at a time.
	Timing Step = "timing"
)

// These steps of the long tier are for tests that need more programs than the gate installs.
const (
	Apps           Step = "apps"
	Arm64          Step = "arm64"
	Artifacts      Step = "artifacts"
	Carry          Step = "carry"
	Cluster        Step = "cluster"
	ClusterClients Step = "cluster_clients"
	Controllers    Step = "controllers"
	Frameworks     Step = "frameworks"
	Kvrocks        Step = "kvrocks"
	Package        Step = "package"
	Power          Step = "power"
	Sentinel       Step = "sentinel"
	VM             Step = "vm"
)

// Set assigns a top-level test to a step. It skips a test of the long tier unless -run is given.
func Set(t testing.TB, step Step) {
	t.Helper()
	if step != Load && flag.Lookup("test.run").Value.String() == "" {
		t.Skipf("belongs to the long tier; select it with -run, or use integration/run.sh %s", step)
	}
}
