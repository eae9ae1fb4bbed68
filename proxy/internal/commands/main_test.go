package commands

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OmitSlow(
		"TestCommandsAreLikeRealRedis",
		"TestRandomScripts.*AreLikeRealRedis",
		"TestScriptsOverSeveralKeysAreLikeRealRedis",
		"TestTablesAgreeWithRunsOnTheStateItself",
		"TestTemplatesAreWhatRunsOfTheScriptLeadTo",
	)
	m.Run()
}
