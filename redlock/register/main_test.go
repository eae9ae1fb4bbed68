package register

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OmitWhenShort(
		// TestSimulationCatches and the scenes still run.
		"TestSimulation",
		"TestSimulationOfCrowds",
		"TestSimulationOfManyProxies",
		"TestSimulationOfAHotKeyOnManyProxies",
	)
	m.Run()
}
