package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// parseProduct parses the module's files for all platforms, without tests, by path.
func parseProduct(t *testing.T) map[string]*ast.File {
	t.Helper()
	files := map[string]*ast.File{}
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
		case entry.IsDir() && (path == "integration" || entry.Name() == "testdata" || entry.Name()[0] == '.'):
			return filepath.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			files[filepath.ToSlash(path)], err = parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// A type assertion to an interface still compiles after the implementation has lost the method.
func TestAssertedInterfacesHaveACompileTimeCheck(t *testing.T) {
	declared, asserted := map[string]bool{}, map[string]string{}
	checked := map[string]bool{
		"interface{Unwrap() []error}": true, // the convention of package errors
		"invariant.Checker":           true, // checked in the simulation, which implements it
	}
	for path, file := range parseProduct(t) {
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.TypeSpec:
				if _, isInterface := n.Type.(*ast.InterfaceType); isInterface {
					declared[typeName(file, n.Name)] = true
				}
			case *ast.ValueSpec:
				if _, literal := n.Type.(*ast.InterfaceType); n.Names[0].Name == "_" && n.Type != nil && len(n.Values) > 0 && !literal {
					checked[typeName(file, n.Type)] = true
				}
			}
			for _, target := range assertedTypes(node) {
				asserted[typeName(file, target)] = path
			}
		}
	}
	for name, path := range asserted {
		if (declared[name] || strings.HasPrefix(name, "interface{")) && !checked[name] {
			t.Errorf("%s asserts %s; add `var _ Interface = (*Implementation)(nil)` with a named interface", path, name)
		}
	}
}

func assertedTypes(node ast.Node) (targets []ast.Expr) {
	switch n := node.(type) {
	case *ast.TypeAssertExpr:
		if n.Type != nil {
			targets = append(targets, n.Type)
		}
	case *ast.TypeSwitchStmt:
		for _, clause := range n.Body.List {
			targets = append(targets, clause.(*ast.CaseClause).List...)
		}
	}
	return targets
}

func typeName(file *ast.File, e ast.Expr) string {
	if local, ok := e.(*ast.Ident); ok {
		return file.Name.Name + "." + local.Name
	}
	return types.ExprString(e)
}
