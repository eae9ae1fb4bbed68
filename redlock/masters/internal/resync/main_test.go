package resync

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OverlapWaits()
	testenv.OmitSlow("TestPlaceholdersMarkOnlyDisputes", "TestSweepFreesAFullMaster")
	m.Run()
}
