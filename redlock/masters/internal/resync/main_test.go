package resync

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OmitWhenShort("TestPlaceholdersMarkOnlyDisputes", "TestSweepFreesAFullMaster")
	m.Run()
}
