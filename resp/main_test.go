package resp

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OmitSlow("TestOneCommandInAMillionPieces")
	m.Run()
}
