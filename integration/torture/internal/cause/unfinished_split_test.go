package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestUnfinishedSplit(t *testing.T) {
	s := scene{ledger.Wrong, ledger.NoWinner, split + `
		master 1 14 DEL k
		master 2 14 DEL k
		found 1 10 13 SET k a NX -> $-1
		proxy 2 10 20 SET k b NX -> $-1`}
	read := s.with("found", "proxy", "b NX -> $-1", "b NX -> +OK\nfound 1 10 15 GET k -> $-1")
	read.what = ledger.WinnerNotShown
	check(t, expected.UnfinishedSplit, scenes{"no winner": s, "the loser reads a free lock": read})
	check(t, unexplained, scenes{
		"no rollback":                   s.with("2 14 DEL k", "2 14 DEL other"),
		"no refusal":                    s.with("refuses a", "stores a"),
		"another wrong reply":           s.as(ledger.Wrong),
		"the winner keeps its copy":     read.with("2 14 DEL", "2 50 DEL"),
		"the winner reads a free lock":  read.with("found 1", "found 2"),
		"the loser reads its own token": read.with("GET k -> $-1", `GET k -> "a"`),
	})
}
