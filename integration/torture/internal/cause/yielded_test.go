package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestYieldedGrant(t *testing.T) {
	unheard := scene{kind: ledger.Wrong, text: `
		absent 3 5 60
		proxy 1 10 90 SET k a NX -> +OK
		proxy 2 10 70 SET k b NX -> $-1
		found 2 10 80 PTTL k -> :-2` + split + `
		master 3 50 stores a
		master 1 60 DEL k`}
	check(t, expected.YieldedGrant, scenes{"PTTL": unheard, "GET": unheard.with("PTTL k -> :-2", "GET k -> $-1")})
	check(t, unexplained, scenes{
		"no outage":               unheard.with("absent 3 5 60", "absent 3 1 2"),
		"no quorum":               unheard.with("3 50 stores a", "3 50 refuses a"),
		"another attempt":         unheard.with("3 50 stores a", "3 50 stores a 7"),
		"no rollback":             unheard.with("60 DEL k", "60 DEL other"),
		"deleted after the reply": unheard.with("1 10 90", "1 10 55"),
		"no rival seen":           unheard.with("2 12 refuses a", "2 12 refuses c"),
		"another reply":           unheard.with(":-2", ":-1"),
	})
}
