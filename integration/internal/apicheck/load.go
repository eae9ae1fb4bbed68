package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
)

// module is the part of a Go module that other modules can import.
type module struct {
	path     string
	exported []types.Object
}

// load compiles the module in dir for Linux and reads its export data. With -trimpath, the
// build cache serves any copy of the same sources.
func load(dir string) (*module, error) {
	cmd := exec.Command("go", "list", "-export", "-trimpath", "-pgo=off", "-buildvcs=false",
		"-f", `{{if and .GoFiles (ne .Name "main")}}{{.Module.Path}} {{.ImportPath}} {{.Export}}{{end}}`, "./...")
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	cmd.Env = append(cmd.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w", dir, err)
	}
	m, files := &module{}, map[string]string{}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	for line := range strings.Lines(string(out)) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
		path := fields[1]
		if strings.Contains(path+"/", "/internal/") {
			continue
		}
		m.path, files[path] = fields[0], fields[2]
		pkg, err := imports.Import(path)
		if err != nil {
			return nil, err
		}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				m.exported = append(m.exported, pkg.Scope().Lookup(name))
			}
		}
	}
	if len(m.exported) == 0 {
		return nil, fmt.Errorf("%s exports nothing", dir)
	}
	return m, nil
}

func (m *module) declares(o types.Object) bool {
	return o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path()+"/", m.path+"/")
}

// qualify returns an object's name after its import path, which is relative within the module.
func (m *module) qualify(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return strings.TrimPrefix(o.Pkg().Path(), m.path+"/") + "." + o.Name()
}
