package masters

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestInnerPackagesImportOnlyDownward(t *testing.T) {
	const self = "redlock-proxy/redlock/masters"
	allowed := map[string][]string{
		"converge":   {"keyscan", "nameset", "replica", "task"},
		"keyscan":    {"replica", "codec", "task"},
		"resync":     {"nameset", "replica", "codec", "task"},
		"replica":    {"codec", "stamp"},
		"codec":      {"skew"},
		"mastertest": {"replica", "codec", "skew"},
	}
	dirs, err := os.ReadDir("internal")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		pkg, err := build.ImportDir("internal/"+dir.Name(), 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range pkg.Imports {
			if strings.HasPrefix(path, self) && !slices.Contains(allowed[dir.Name()], strings.TrimPrefix(path, self+"/internal/")) {
				t.Errorf("%s imports %s", dir.Name(), path)
			}
		}
	}
}

func TestOnlyUpstreamTakesItsMutex(t *testing.T) {
	fset, files, info := typedSource(t)
	var others []string
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && usesForeignUpstreamMutex(f, info) {
				t.Logf("%v uses upstream.mu", fset.Position(f.Pos()))
				others = append(others, f.Name.Name)
			}
		}
	}
	if want := []string{"compareClocks"}; !slices.Equal(others, want) {
		t.Errorf("got %v, want only %v; use upstream.snapshot, or add a method to upstream", others, want)
	}
}

// usesForeignUpstreamMutex reports whether f uses the mutex of an upstream that is not its receiver.
func usesForeignUpstreamMutex(f *ast.FuncDecl, info *types.Info) (found bool) {
	var receiver types.Object
	if f.Recv != nil && len(f.Recv.List[0].Names) > 0 {
		receiver = info.Defs[f.Recv.List[0].Names[0]]
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if field, ok := n.(*ast.SelectorExpr); ok && field.Sel.Name == "mu" {
			name, _ := field.X.(*ast.Ident)
			owner := info.TypeOf(field.X)
			found = found || owner != nil && strings.HasSuffix(owner.String(), "masters.upstream") && (name == nil || info.Uses[name] != receiver)
		}
		return true
	})
	return found
}

// noImports leaves imported names unresolved. The package's own types suffice.
type noImports struct{}

func (noImports) Import(string) (*types.Package, error) { return nil, errors.ErrUnsupported }

// typedSource parses and type-checks this package without its tests.
func typedSource(t *testing.T) (fset *token.FileSet, files []*ast.File, info *types.Info) {
	pkg, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	fset = token.NewFileSet()
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Importer: noImports{}, Error: func(error) {}}
	_, _ = config.Check("masters", fset, files, info) // the errors are the unresolved imports
	return fset, files, info
}
