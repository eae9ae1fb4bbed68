package resp

import (
	"testing"

	"redlock-proxy/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.OmitWhenShort("TestOneCommandInAMillionPieces")
	m.Run()
}
