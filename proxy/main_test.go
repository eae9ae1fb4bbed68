package proxy

import (
	"testing"

	"go.uber.org/goleak"

	"redlock-proxy/internal/testenv"
)

// TestMain wants no goroutine to be left when all tests are done.
func TestMain(m *testing.M) {
	testenv.OmitWhenShort(slowTests...)
	goleak.VerifyTestMain(m)
}

// slowTests do not run under -short.
var slowTests = []string{
	// Many cases or much data.
	"TestALargeReplyIsNotHeld",
	"TestCarryCheckDoesNotReadALargeCollection",
	"TestCarryCountsTheKeysOfAScriptsPrefix",
	"TestCarryKeepsValuesAndTTLs",
	"TestCarryWarnsOfAKeyThatCouldNotReturn",
	"TestFinishedRepliesWaitInCountedMemory",
	"TestKeysOfAllTypesLikeRealRedis",
	"TestLargeForwardedReplyStreamsWhileItsClientSends",
	"TestListingsShowTheClientsKeys",
	"TestLongCommands.*",
	"TestMoveComparesAScriptsWaitWithItsTTL",
	"TestNoQuorumNamesALargeValue",
	"TestPipelineMayBeSentBeforeAnyReplyIsRead",
	"TestPipelinedCommandsDoWhatTheyDoOneByOne",
	"TestScanPagesThroughBothSides",
	"TestTheDryRunNamesKeysThatCannotBeCarried",
	"TestThousandLocks.*",
	"TestTogetherClientsHoldNoMoreThanAllowed",
	"TestTransactionsEqualRedis",
	"TestWhoDoesNotReadHindersNobody",
	// Long waits for a TTL or a timeout.
	"Test.*RunsOutInAFullSocketIsNotHandedOver",
	"TestALockIsNotWaitedForForEver",
	"TestHintForProxiesUsedAsRedlockMasters",
	"Test(Hung|Stalled)Backend.*ItsClients",
	"TestMoveNamesKeysThatASkippedStepLeftBehind",
	"TestTheHolderIsToldBeforeItsLockCanLapse",
	"TestUnavailableReplacesNoQuorum",
}
