package commands

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OmitWhenShort(
		"TestCommandsAreLikeRealRedis",
		"TestRandomScripts.*AreLikeRealRedis",
		"TestScriptsOverSeveralKeysAreLikeRealRedis",
		"TestTablesAgreeWithRunsOnTheStateItself",
		"TestTemplatesAreWhatRunsOfTheScriptLeadTo",
	)
	m.Run()
}
