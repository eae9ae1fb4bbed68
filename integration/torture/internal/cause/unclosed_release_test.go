package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestUnclosedRelease(t *testing.T) {
	s := scene{kind: ledger.Second, text: `
		cut 1 9 29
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
	})
	check(t, unexplained, scenes{
		"the proxy is only paused":    s.with("cut 1 9 29", "failed 1 9 29"),
		"the client closes":           s.with("unclosed", "proxy"),
		"an acquire is abandoned":     s.with("10 20 release k a", "10 20 SET k a NX PX 100"),
		"it locks at the same proxy":  s.with("proxy 2 23", "proxy 1 23"),
		"it does not lock again":      s.with("SET k a NX PX 100 -> +OK", "SET k a NX PX 100 -> $-1"),
		"a minority deletes the lock": s.with("master 3 31 DEL k", "master 3 31 DEL other"),
		"the deletion is earlier":     s.with(" 30 DEL", " 22 DEL"),
		"a stuck lock":                s.as(ledger.Stuck),
	})
}

func TestUnclosedReleaseInTheRegisterNeedsACut(t *testing.T) {
	const cut = "cut 1 9 29"
	consensus := scene{kind: ledger.Second, text: `
		` + cut + `
		unclosed 1 10 20 release k a -> ` + ledger.Interrupted + `
		proxy 2 21 22 release k a -> :1
		proxy 2 23 24 SET k a NX PX 100 -> +OK
		master 1 30 HSET k accepted 7
		master 2 30 HSET k accepted 7
		master 3 31 HSET k accepted 7
		found 2 40 41 SET k b NX PX 100 -> +OK`}
	for name, s := range (scenes{
		"consensus key":          consensus,
		"DEL of a consensus key": consensus.with("release k a", "DEL k"),
		"hash lock": consensus.with("release k a", "hash-release k a",
			"SET k a NX PX 100 -> +OK", "hash-acquire k a -> $-1"),
	}) {
		t.Run(name, func(t *testing.T) {
			check(t, expected.UnclosedRelease, scenes{"a cut delays the release": s})
			check(t, unexplained, scenes{
				"the proxy is only paused":  s.with(cut, "failed 1 9 29"),
				"another proxy is cut off":  s.with(cut, "cut 2 9 29"),
				"the cut ends earlier":      s.with(cut, "cut 1 1 8"),
				"the cut begins afterwards": s.with(cut, "cut 1 21 29"),
			})
		})
	}
}
