package masters

import (
	"flag"
	"log"
	"slices"
	"testing"

	"go.uber.org/goleak"

	"redlock-proxy/internal/testenv"
)

// TestMain wants no goroutine to be left when all tests are done.
func TestMain(m *testing.M) {
	// Parallel tests mostly wait for their own servers, so the default of one per core
	// is too low. Simulations and other tests that saturate a core must stay serial: on one core
	// they would delay the replies of the real masters. -parallel overrides this.
	if err := flag.Set("test.parallel", "6"); err != nil {
		log.Fatal(err)
	}
	testenv.OmitWhenShort(slowTests...)
	goleak.VerifyTestMain(countedTests{m})
}

// slowTests do not run under -short.
var slowTests = []string{
	// TestSimulation, TestSimulationCatches and the quick scenes still run.
	"TestSimulationOf.*",
	"TestSimulationCatches.+",
	"TestSimulationIsDeterministic",
	"TestSimulationNeedsRepair",
	"TestResyncWaitsOnceForDisputesOnSeveralPages",
	"TestSimulatedAcquireIsNotDeniedByItself",
	"TestSimulatedDelayedRestart.*",
	"TestSimulated(Zone)?Loss(During|While).*",
	"TestSimulated(Keyspace|Renewal|Stamp|Token|Withdrawal)Rules",
	"TestSimulatedHangDuringAChange",
	"TestSimulatedOKToStopAwaitsAVanishedProxy",
	"TestSimulatedReleasesInStalls",
	"TestSimulatedTieAfterAJoin",
	"TestSimulatedTTLs.*InBusyGroups",
	"TestSimulatedLeftoversAreRemovedWhenTheirMasterReturns",
	// Many cases or much data.
	"TestCombinedCallsAnswerAsIfAlone",
	"TestCombiningKeepsTheOrderOfEachKey",
	"Test(CombinedSteps|CopiedRecords|FrozenKeys)LikeRealRedis",
	"TestAReleasedLockIsNotBack",
	"TestALockIsNotTakenForAReleasedOne",
	"TestAMasterThatTalksNonsenseLosesItsConnectionOnly",
	"TestHandoff",
	"TestListThatIsTooLongIsRefused",
	"TestOneOfManySimultaneousContendersWins",
	"TestScanAndCountExceedTheLimitOfKeys",
	"TestServerAndStoreAgreeOnRandomTables.*",
	"TestTheLongestValue",
}

// shortQuorumTests are the tests with several real masters that run under -short.
var shortQuorumTests = []string{
	"TestDeadMasterIsReplaced",
	"TestFencingNumbersGrow",
	"TestGrantSurvivesRollingRestart",
	"TestKeysAreThoseThatAQuorumHolds",
	"TestRegisterOnRealMasters",
	"TestStoppedMasterDelaysNobodyAndComesBack",
	"TestThreeEmptyMastersStartByThemselves",
}

// skipQuorumWhenShort skips the other such tests, which wait in real time for bootstraps and resyncs.
func skipQuorumWhenShort(t *testing.T, masters int) {
	t.Helper()
	if masters > 1 && testenv.Short() && !slices.Contains(shortQuorumTests, t.Name()) {
		t.Skip("-short: needs several real masters")
	}
}
