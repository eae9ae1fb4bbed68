package proxy

import (
	"testing"

	"go.uber.org/goleak"

	"redlock-proxy/internal/testenv"
)

// TestMain wants no goroutine to be left when all tests are done.
func TestMain(m *testing.M) {
	testenv.OverlapWaits()
	testenv.OmitSlow(slowTests...)
	goleak.VerifyTestMain(m)
}

// slowTests run only if -run selects them.
var slowTests = []string{
	// Many cases or much data.
	"TestALargeReplyIsNotHeld",
	"TestAcquireThatWaitsForALargeValueEndsWithItsClient",
	"TestCarryCheckDoesNotReadALargeCollection",
	"TestCarryCountsTheKeysOfAScriptsPrefix",
	"TestCarryKeepsValuesAndTTLs",
	"TestCarryWarnsOfAKeyThatCouldNotReturn",
	"Test(CommandsOnTooMany|DeleteOfMany|PipelinedCommandsOn)HugeValues.*",
	"TestFinishedRepliesWaitInCountedMemory",
	"TestKeysOfAllTypesLikeRealRedis",
	"TestLargeForwardedReplyStreamsWhileItsClientSends",
	"TestListingsShowTheClientsKeys",
	"TestLongCommands.*",
	"TestManySmallValuesAreFetchedWithinTheBudget",
	"TestMoveComparesAScriptsWaitWithItsTTL",
	"TestNoQuorumNamesALargeValue",
	"TestPipelineMayBeSentBeforeAnyReplyIsRead",
	"TestPipelinedCommandsDoWhatTheyDoOneByOne",
	"TestScanPagesThroughBothSides",
	"TestSingleCommandsReturnAValueAboveTheLimitOfScripts",
	"TestTheDryRunNamesKeysThatCannotBeCarried",
	"TestThousandLocks.*",
	"TestTogetherClientsHoldNoMoreThanAllowed",
	"TestTransactionsEqualRedis",
	"TestWaitingWritesOfADepartedClientRun",
	"TestWhoDoesNotReadHindersNobody",
	"TestWriteBesideALargeValueOutlivesItsClient",
	// Long waits for a TTL or a timeout.
	"Test.*RunsOutInAFullSocketIsNotHandedOver",
	"TestALockIsNotWaitedForForEver",
	"TestHintForProxiesUsedAsRedlockMasters",
	"Test(Hung|Stalled)Backend.*ItsClients",
	"TestMoveNamesKeysThatASkippedStepLeftBehind",
	"TestTheHolderIsToldBeforeItsLockCanLapse",
	"TestUnavailableReplacesNoQuorum",
}
