package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestBareMajority(t *testing.T) {
	s := scene{kind: ledger.Error, text: split + `
		master 3 12 stores a
		master 2 14 DEL k
		proxy 1 10 13 SET k a NX -> +OK
		absent 3 20 90
		failed 1 20 90
		found 1 30 31 extend k a -> -NOQUORUM`}
	stuck := s.as(ledger.Stuck).with("found 1 30 31 extend k a -> -NOQUORUM", "proxy 1 30 31 WATCH k -> -NOQUORUM\nfound 2 40 41 SET k c NX -> $-1")
	outwaited := s.as(ledger.Slow).with("found 1 30 31 extend k a -> -NOQUORUM", "master 1 30 HSET k copy a\nfound 2 10 80 SET k b NX -> +OK")
	check(t, expected.OrphanedAttempt, scenes{
		"waiting loser":                outwaited,
		"failed renewal":               s,
		"ended lease":                  s.as(ledger.Lost),
		"failed release":               stuck,
		"the client's earlier attempt": s.with("stores b", "stores a earlier"),
		"pair":                         s.with("SET k a NX -> +OK", "pair-acquire k k:b a -> :1", "refuses a", "DEL other"),
	})
	check(t, unexplained, scenes{
		"slow without a freeze":         outwaited.with("k copy a", "k promised 1"),
		"slow without an outage":        outwaited.with("20 90", "85 90"),
		"the other proxy fails":         s.with("failed 1", "failed 2"),
		"three copies":                  s.with("14 DEL k", "14 DEL k\nmaster 2 15 stores a"),
		"no refusal":                    s.with("refuses a", "DEL other"),
		"the refusing master fails":     s.with("absent 3", "absent 2"),
		"the absent master had no copy": s.with("3 12 stores a", "3 12 stores b"),
		"the other copy is deleted":     s.with("2 14 DEL", "1 14 DEL"),
		"after the outage":              s.with("20 90", "20 25"),
		"another error":                 s.with("-NOQUORUM", "-ERR"),
		"denied renewal":                s.as(ledger.Lost).with("-NOQUORUM", ":0"),
		"successful release":            stuck.with("WATCH k -> -NOQUORUM", "DEL k -> :1"),
		"second holder":                 s.as(ledger.Second),
	})
}
