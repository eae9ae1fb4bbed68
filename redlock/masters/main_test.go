package masters

import (
	"testing"

	"go.uber.org/goleak"

	"redlock-proxy/internal/testenv"
)

// TestMain wants no goroutine to be left when all tests are done.
func TestMain(m *testing.M) {
	testenv.OverlapWaits()
	testenv.OmitSlow(slowTests...)
	goleak.VerifyTestMain(countedTests{m})
}

// slowTests run only if -run selects them.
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
	"TestSimulatedFencingOutlastsAChange",
	"TestSimulatedOverdueExtend",
	"TestSimulatedUnitsTakeEffectOnceAndInOrder",
	"TestSimulatedWaitingReleaseSparesTheNextHolder",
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
	"TestKeyOrderHoldsAcrossBatchesInFlight",
	"TestLargeBatchesStayOnOneConnection",
	"TestLargeValuesAreResynchronised",
	"TestScanContinuesOnAnotherProxyAndSurvivesFaults",
	"TestSurveyOfFewShowsTheFirst",
	"TestWorkersKeepTheOrderOfAKey",
	// Long waits for real masters.
	"TestADiskIsNoWitnessWhileItsPeersVote",
	"TestADisputeDoesNotBlockARollingRestart",
	"TestAHorizonEndsWithTheLastLock",
	"TestAMasterThatRefusesWritesKeepsNoOtherOut",
	"TestAPromotedReplicaIsNoRestart",
	"TestAProxyThatIsRestartedWhileItWaitsLeavesNothingInTheWay",
	"TestASlowMasterIsNamedByIdleProxiesAndKeepsNobodyUnready",
	"TestAbandonedFreezesAreListedOnceAndScrubbed",
	"TestAnotherProxyTakesOverAnAbandonedResync",
	"TestDisputedKeysAreReportedAndNotAwaited",
	"TestFormat3IsUpgradedAtTheStart",
	"TestMaster(ThatRestartedEmpty|WithTheDataOfItsReplica)GetsItsLocksBack",
	"TestMasters(Join|Leave)OneByOneAndLocksStayHeld",
	"TestMaxRecoveryWaitKeepsWhatSurvived",
	"TestOKToStop(AwaitsRepairs|NamesAKeyThatCannotBeRepaired|NoticesAStoppedProxy)",
	"TestResyncAbstainsOnADisputedKey",
	"TestStatusNamesTheCommandAfterAnInterruptedRefill",
	"TestTheEndOfForgottenLocksIsWaitedForOnce",
	"TestWhatNobodyKnowsOfIsHealed",
}
