package e2e

import (
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The tests in this file cover the releases before [harness.LastRelease].

// rollbackTargets returns the older releases to which a rollback is supported, each with the
// state that it can store on masters that it has bootstrapped.
func rollbackTargets() map[string][]storedState {
	return map[string][]storedState{
		harness.Format3Release:     format3State(),
		harness.Format4Release:     format4State(),
		harness.UnstampedRelease:   format4State(),
		harness.UnsealedRelease:    format4State(),
		harness.UnpinnedRelease:    format4State(),
		harness.NoConsensusRelease: format4State(),
	}
}

func forEachRollbackTarget(t *testing.T, test func(t *testing.T, old string, kinds []storedState)) {
	for release, kinds := range rollbackTargets() {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, releasedBinary(t, release), kinds)
		})
	}
}

func TestOlderReleasesRollBack(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	forEachRollbackTarget(t, upgradeAndRollBack)
}

func TestOlderReleasesRollBackDuringMigration(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	forEachRollbackTarget(t, func(t *testing.T, old string, _ []storedState) { upgradeAndRollBackDuringMigration(t, old) })
}

// stateTests are named tests in which one version acts on what another has stored.
type stateTests map[string]func(t *testing.T, writer, reader string)

func (tests stateTests) runBeside(t *testing.T, releases ...string) {
	for name, test := range tests {
		for _, commit := range releases {
			t.Run(commit+"/"+name, func(t *testing.T) { forUpgradeAndRollback(t, commit, test) })
		}
	}
}

func unfinishedWorkTests() stateTests {
	return stateTests{
		"grant IDs and freezes": keepGrantIDsAndFreezes,
		"placeholders":          keepPlaceholders,
		"transactions":          finishInterruptedTransactions,
	}
}

func TestOlderReleasesShareUnfinishedWork(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	unfinishedWorkTests().runBeside(t, harness.Format4Release, harness.UnstampedRelease, harness.UnsealedRelease, harness.UnpinnedRelease, harness.NoConsensusRelease)
}

func bookkeepingTests() stateTests {
	return stateTests{
		"fence queue":  keepFenceQueue,
		"repair marks": keepRepairMarks,
		"stop notes":   keepStopNotes,
	}
}

func TestOlderReleasesShareBookkeeping(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	bookkeepingTests().runBeside(t, harness.UnstampedRelease, harness.UnsealedRelease, harness.UnpinnedRelease, harness.NoConsensusRelease)
}

func markerTests() stateTests {
	return stateTests{
		"stamps":        keepStamps,
		"foreign note":  keepForeignNote,
		"shown copies":  keepShownCopies,
		"carry markers": keepCarryMarkers,
	}
}

func TestOlderReleasesShareMarkers(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	markerTests().runBeside(t, harness.UnsealedRelease, harness.UnpinnedRelease, harness.NoConsensusRelease)
}

func membershipTests() stateTests {
	return stateTests{
		"seals":           keepSeals,
		"replacements":    finishReplacement,
		"withdrawn votes": keepWithdrawnVote,
		"marked horizons": keepMarkedHorizons,
	}
}

func TestOlderReleasesShareMembership(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	tests := membershipTests()
	tests["consent to a withdrawal"] = agreeOnWithdrawal
	tests.runBeside(t, harness.UnpinnedRelease, harness.NoConsensusRelease)
	// Release 0.7.0 does not mark finite horizons, but must honor their marks.
	t.Run(harness.NoConsensusRelease+"/leases of a withdrawal", func(t *testing.T) {
		t.Parallel()
		keepLeasesOfAWithdrawal(t, binary, releasedBinary(t, harness.NoConsensusRelease))
	})
}

func TestOlderReleasesKeepPins(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	stateTests{"pins": keepPins}.runBeside(t, harness.NoConsensusRelease)
	// Release 0.6.0 writes no pins, but finds them after a rollback.
	keepPins(t, binary, releasedBinary(t, harness.UnpinnedRelease))
}

func TestLossDuringAChangeBesideAnOlderRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	for name, test := range map[string]func(*testing.T, string){
		"add": loseMasterDuringAdd, "refill": loseMasterDuringRefill, "replace": loseMastersDuringReplace,
	} {
		for _, commit := range []string{harness.UnsealedRelease, harness.UnpinnedRelease, harness.NoConsensusRelease} {
			t.Run(commit+"/"+name, func(t *testing.T) { t.Parallel(); test(t, releasedBinary(t, commit)) })
		}
	}
}

func TestOlderReleasesShareTokens(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	for _, commit := range []string{harness.UnstampedRelease, harness.UnsealedRelease, harness.UnpinnedRelease, harness.NoConsensusRelease} {
		t.Run(commit, func(t *testing.T) { checkTokensBeside(t, commit) })
	}
}

func TestUpgradeFromFirstRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	f := startFleet(t, releasedBinary(t, harness.FirstRelease),
		"--max-in-flight=512", "--write-timeout=20s", "--client-query-buffer-limit=64mb",
		"--client-output-buffer-limit=2mb", "--pubsub-output-buffer-limit=4mb")
	stored := inventory{kinds: firstReleaseState()}
	stored.store(t, f.proxies[0])
	f.underLoad(t, func() {
		f.roll(t, binary, func(p *harness.Proxy) { stored.verify(t, p) })
	})
	f.removeOrphans(t)
	for _, r := range f.masters[:2] {
		f.wipe(t, r)
	}
	stored.verify(t, f.proxies[0])
	stored.removeLast(t, f.proxies[0])
	expect(t, dial(t, f.proxies[0].Addr), "[]", "KEYS", "*")
}

func TestUpgradeBesideFirstReleaseLeavesRecordAlone(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	m := startMasters(t, 3)
	pinFormat3(t, m)
	current := startReady(t, binary, m)
	old := startReady(t, releasedBinary(t, harness.FirstRelease), m)
	load := contend(2, current.Addr, old.Addr) // every batch reads the record
	defer load.finish(t)
	waitRecords(t, m, `{"quorum":`)
	for _, r := range m {
		c := dial(t, r.Addr())
		expect(t, c, "+OK", "WATCH", membershipRecordKey)
		time.Sleep(300 * time.Millisecond) // the period observed
		expect(t, c, "+OK", "MULTI")
		if on(t, c, "EXEC") != "[]" {
			t.Errorf("the record on %s was rewritten", r.Addr())
		}
	}
}

func TestUpgradeBesideFirstReleaseKeepsMigrationPhase(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	first := releasedBinary(t, harness.FirstRelease) // a build can outlast the lock
	m, flags := startMasters(t, 3), dataBackendFlags(startRedis(t))
	pinFormat3(t, m)
	mover := startReady(t, binary, m, flags...)
	if err := moved(t, mover.Addr, "DATA"); err != nil {
		t.Fatal(err)
	}
	expect(t, dial(t, mover.Addr), "+OK", acquire("lock:held", "mine", lockTTL)...)
	mover.Kill()
	p := startReady(t, binary, m, flags...) // knows the phase only from the records
	old := startProgram(t, first, m.addrs())
	awaitFinding(t, p, wantedFinding{"phase_removed", "unsafe", "release 0.1.0", "Stop that proxy"})
	p.Signal(syscall.SIGSTOP)
	waitRecords(t, m, `{"quorum":`) // no master has the phase now
	old.Kill()
	p.Signal(syscall.SIGCONT)
	waitRecords(t, m, `"phase":2`)
	expect(t, dial(t, startReady(t, binary, m, flags...).Addr), "$-1", acquire("lock:held", "rival", lockTTL)...)
}
