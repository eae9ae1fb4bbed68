package register

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OmitSlow(
		// TestSimulationCatches and the scenes still run.
		"TestSimulation",
		"TestSimulationOfCrowds",
		"TestSimulationOfManyProxies",
		"TestSimulationOfAHotKeyOnManyProxies",
	)
	m.Run()
}
