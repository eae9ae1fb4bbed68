package main

import (
	"go/ast"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// realTimeUse names what a node does that virtual time cannot run, or returns "".
func realTimeUse(node ast.Node) string {
	switch n := node.(type) {
	case *ast.GoStmt:
		return "a goroutine"
	case *ast.ChanType, *ast.SelectStmt, *ast.SendStmt:
		return "a channel"
	case *ast.UnaryExpr:
		if n.Op == token.ARROW {
			return "a channel"
		}
	case *ast.SelectorExpr:
		const forbidden = "time.Now time.Since time.Until time.Sleep time.After time.AfterFunc time.Tick time.NewTimer time.NewTicker " +
			"sync.WaitGroup sync.Cond sync.NewCond redlock.SystemClock"
		if pkg, ok := n.X.(*ast.Ident); ok {
			if name := pkg.Name + "." + n.Sel.Name; pkg.Name == "context" || slices.Contains(strings.Fields(forbidden), name) {
				return name
			}
		}
	}
	return ""
}

// The simulation runs these packages on one goroutine, so they must wait only through their Clock.
func TestPurePackagesUseNoRealTime(t *testing.T) {
	const adapter = "redlock/clock.go" // for callers outside the simulation
	files := map[string]int{"redlock": 0, "redlock/membership": 0, "redlock/register": 0, "redlock/register/acceptor": 0, "redlock/keystore": 0, "internal/absence": 0}
	var adapted []string
	for name, file := range parseProduct(t) {
		if _, pure := files[path.Dir(name)]; !pure {
			continue
		}
		files[path.Dir(name)]++
		for node := range ast.Preorder(file) {
			switch use := realTimeUse(node); {
			case use == "":
			case name == adapter:
				adapted = append(adapted, use)
			default:
				t.Errorf("%s uses %s; use the Clock instead", name, use)
			}
		}
	}
	for dir, n := range files {
		if n == 0 {
			t.Errorf("%s has no files", dir)
		}
	}
	for _, want := range []string{"a goroutine", "a channel", "time.AfterFunc", "context.Context"} {
		if !slices.Contains(adapted, want) {
			t.Errorf("the check does not find %s in %s", want, adapter)
		}
	}
}
