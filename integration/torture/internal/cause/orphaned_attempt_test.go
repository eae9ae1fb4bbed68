package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestOrphanedAttempt(t *testing.T) {
	s := scene{kind: ledger.Error, text: split + `
		master 2 14 DEL k
		absent 3 11 90
		found 2 10 20 SET k b NX -> -NOQUORUM
		proxy 1 10 12 SET k a NX -> ` + ledger.Interrupted}
	check(t, expected.OrphanedAttempt, scenes{"error": s, "slow denial": s.as(ledger.Slow).with("-NOQUORUM", "$-1")})
	check(t, unexplained, scenes{
		"only the proxy fails":  s.with("11 90", "50 90"),
		"only the master fails": s.with(ledger.Interrupted, "$-1"),
		"no copy":               s.with("2 14 DEL", "1 14 DEL"),
		"two copies":            s.with("14 DEL k", "14 stores a"),
		"another error":         s.with("-NOQUORUM", "-ERR"),
	})
}
