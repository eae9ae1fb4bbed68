package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestUnclosedRelease(t *testing.T) {
	s := scene{kind: ledger.Second, text: `
		unclosed 1 10 20 release k a -> ` + ledger.Interrupted + `
		proxy 2 21 22 release k a -> :1
		proxy 2 23 24 SET k a NX PX 100 -> +OK
		master 1 30 DEL k
		master 2 30 DEL k
		master 3 31 DEL k
		found 2 40 41 SET k b NX PX 100 -> +OK`}
	check(t, expected.UnclosedRelease, scenes{
		"token":     s,
		"plain DEL": s.with("release k a", "DEL k"),
		"hash":      s.with("release k a", "hash-release k a", "SET k a NX PX 100 -> +OK", "hash-acquire k a -> $-1", "DEL k", "HSET k accepted 7"),
	})
	check(t, unexplained, scenes{
		"the client closes":           s.with("unclosed", "proxy"),
		"an acquire is abandoned":     s.with("10 20 release k a", "10 20 SET k a NX PX 100"),
		"it locks at the same proxy":  s.with("proxy 2 23", "proxy 1 23"),
		"it does not lock again":      s.with("SET k a NX PX 100 -> +OK", "SET k a NX PX 100 -> $-1"),
		"a minority deletes the lock": s.with("master 3 31 DEL k", "master 3 31 DEL other"),
		"the deletion is earlier":     s.with(" 30 DEL", " 22 DEL"),
		"a stuck lock":                s.as(ledger.Stuck),
	})
}
