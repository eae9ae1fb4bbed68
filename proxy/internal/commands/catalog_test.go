package commands

import (
	"strings"
	"testing"

	"redlock-proxy/internal/catalog"
)

func TestEveryLockCommandIsInTheCatalogWithItsArity(t *testing.T) {
	locks := 0
	for _, info := range catalog.All() {
		r := parserOf([]byte(info.Name))
		if r.fill == nil {
			continue
		}
		locks++
		if r.arity != info.Arity || len(info.Name) > maxName {
			t.Errorf("%s: arity %d, catalog %d", info.Name, r.arity, info.Arity)
		}
		if keyed := info.First > 0 || strings.Contains(info.Flags, "movablekeys"); !keyed {
			t.Errorf("%s has no keys", info.Name)
		}
	}
	if locks != 34 {
		t.Errorf("%d lock commands in the catalog", locks)
	}
}
