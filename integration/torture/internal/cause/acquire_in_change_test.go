package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestAcquireInChange(t *testing.T) {
	s := scene{kind: ledger.Error, text: `
		change 0 5 90
		found 1 10 20 SET k a NX -> -NOQUORUM membership record changed
		proxy 1 10 20 GET k -> $-1
		proxy 2 10 20 SET k b NX -> +OK`}
	check(t, expected.AcquireInChange, scenes{
		"changed record": s,
		"new admission":  s.with("membership record changed", "admitted after the request began"),
	})
	check(t, unexplained, scenes{
		"after the change": s.with("5 90", "5 9"),
		"no pipeline":      s.with("10 20 GET", "30 40 GET"),
		"another reason":   s.with("membership record changed", "no answer"),
	})
}
