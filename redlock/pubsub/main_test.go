package pubsub

import (
	"testing"

	"go.uber.org/goleak"

	"redlock-proxy/internal/testenv"
)

// TestMain wants no goroutine to be left when all tests are done.
func TestMain(m *testing.M) {
	testenv.OverlapWaits()
	testenv.OmitSlow("TestLargeSurveysCostNoConnection", "TestAMasterThatTalksNonsenseIsPublishedOnAgain")
	goleak.VerifyTestMain(m)
}
