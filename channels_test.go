package main

import (
	"go/ast"
	"go/token"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/internal/keyname"
)

// reservedName matches a name with the proxies' prefix, and captures the word after the prefix.
var reservedName = regexp.MustCompile(`^` + keyname.ReservedPrefix + `([a-z][a-z-]*)`)

// spelledText returns the beginning of the text that a node builds. It understands a string
// literal, and ReservedPrefix in a concatenation or as the first operand of a format.
func spelledText(node ast.Node) string {
	switch n := node.(type) {
	case *ast.BasicLit:
		if n.Kind == token.STRING {
			text, _ := strconv.Unquote(n.Value) // the parser has accepted it
			return text
		}
	case *ast.BinaryExpr:
		if isReservedPrefix(n.X) {
			return keyname.ReservedPrefix + spelledText(n.Y)
		}
	case *ast.CallExpr:
		if len(n.Args) > 1 && isReservedPrefix(n.Args[1]) {
			return strings.Replace(spelledText(n.Args[0]), "%s", keyname.ReservedPrefix, 1)
		}
	}
	return ""
}

func isReservedPrefix(expr ast.Expr) bool {
	if qualified, ok := expr.(*ast.SelectorExpr); ok {
		expr = qualified.Sel
	}
	name, ok := expr.(*ast.Ident)
	return ok && name.Name == "ReservedPrefix"
}

// Rolling upgrades depend on the channels between proxies, so each needs a documented format.
func TestChannelsBetweenProxiesAreDocumented(t *testing.T) {
	const path = "redlock/masters/internal/codec/README.md"
	withoutMessages := map[string]bool{
		"carried": true, // keys: the receipts of a migration
		"wait":    true, // a key on the data backend
		"probe":   true, // a channel name for checking a master's ACL
		"seat":    true, // channels that only count subscribers
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]bool{}
	for line := range strings.Lines(string(page)) {
		if match := reservedName.FindStringSubmatch(strings.TrimPrefix(line, "| `")); match != nil {
			documented[match[1]] = true
		}
	}
	used := map[string]bool{}
	for name, file := range parseProduct(t) {
		for node := range ast.Preorder(file) {
			match := reservedName.FindStringSubmatch(spelledText(node))
			if match == nil || withoutMessages[match[1]] {
				continue
			}
			used[match[1]] = true
			if !documented[match[1]] {
				t.Errorf("%s uses %s; add it to %s, or to withoutMessages", name, match[0], path)
			}
		}
	}
	for word := range documented {
		if !used[word] {
			t.Errorf("%s lists %s%s, which the code does not use", path, keyname.ReservedPrefix, word)
		}
	}
}
