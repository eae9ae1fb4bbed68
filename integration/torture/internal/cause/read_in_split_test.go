package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestReadInSplit(t *testing.T) {
	s := scene{kind: ledger.Error, text: split + `
		absent 3 5 90
		proxy 1 10 20 SET k a NX -> +OK
		proxy 2 10 20 SET k b NX -> $-1
		found 1 10 20 GET k -> -NOQUORUM`}
	check(t, expected.ReadInSplit, scenes{"winner": s, "loser": s.with("found 1", "found 2")})
	check(t, unexplained, scenes{
		"all masters present": s.with("5 90", "50 90"),
		"no split":            s.with("stores b", "stores a", "refuses a", "refuses b"),
		"later read":          s.with("found 1 10 20", "found 1 30 40"),
		"another error":       s.with("-NOQUORUM", "-ERR"),
		"failed acquire":      s.with("proxy 1", "found 1", "found 1", "proxy 1", "+OK", "-NOQUORUM"),
	})
}
