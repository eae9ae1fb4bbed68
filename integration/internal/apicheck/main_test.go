package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

type files map[string]string

// write creates a directory with the files, after replacing pairs of strings in them.
func (f files) write(t *testing.T, name string, replacements ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), name)
	for path, text := range f {
		path = filepath.Join(dir, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.NewReplacer(replacements...).Replace(text)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// The second release moves Lock to an internal package, and changes Open.
func sampleReleases() (first, second files) {
	const goMod = "module m\ngo 1.26\n"
	return files{"go.mod": goMod, "p/p.go": "package p; type Lock struct{ Held bool }; func Open() *Lock { return nil }"},
		files{"go.mod": goMod, "p/p.go": `package p
import "m/internal/scan"
type Lock = scan.Lock
func Open(name string) *Lock { return nil }
const Limit = 1
type Store interface{ Get() }
type Option interface{ apply() }
type Fast struct{}
func (Fast) apply() {}
func Match[S ~string | []byte](...S) {}
`, "internal/scan/scan.go": `package scan
type Lock struct { Held bool; *base; private int }
type base struct{ Age int }
func (Lock) Owners() map[string][]func() Box[owner] { return nil }
type Box[T any] struct{ Item T }
type owner struct{ Host string }
func (*owner) Close() {}
type Unreachable struct{ Spare int }
`}
}

func TestMutations(t *testing.T) {
	first, second := sampleReleases()
	releases := []string{first.write(t, "v1"), second.write(t, "v2")}
	const removed, added = "v2; restore these:\n\t", "list these:\n\t"
	for _, tt := range []struct{ name, from, to, listed, want string }{
		{name: "parameter name", from: "name string", to: "key string"},
		{name: "unexported field", from: "private", to: "secret"},
		{name: "unreachable type", from: "Spare", to: "Extra"},
		{name: "field of a moved type", from: "Held", to: "Taken", want: "v1; restore these:\n\tp.Lock.Held: field bool"},
		{name: "field of an alias", from: "Held bool", to: "Held int", want: removed + "p.Lock.Held"},
		{name: "promoted field", from: "Age", to: "Since", want: removed + "p.Lock.Age"},
		{name: "field of an internal type", from: "Item", to: "Value", want: removed + "internal/scan.Box[interface{}].Item"},
		{name: "field of an unexported type", from: "Host", to: "Addr", want: removed + "internal/scan.owner.Host"},
		{name: "method of an unexported type", from: "Close()", to: "Close(int)", want: removed + "internal/scan.owner.Close"},
		{name: "exempted function", from: "name string", to: "name int", want: removed + "p.Open: func(string)"},
		{name: "receiver", from: "(Lock)", to: "(*Lock)", want: removed + "p.Lock.Owners: method"},
		{name: "comparability", from: "private int", to: "private []int", want: removed + "p.Lock: comparable"},
		{name: "constant", from: "= 1", to: "= 2", want: removed + "p.Limit"},
		{name: "constraint", from: "~string", to: "string", want: removed + "p.Match"},
		{name: "variadic", from: "...S", to: "[]S", want: removed + "p.Match"},
		{name: "interface method", from: "Get()", to: "Get(); Put()", want: removed + "p.Store: interface{Get}"},
		{name: "sealed interface", from: "(Fast) apply", to: "(Fast) use", want: removed + "p.Option: implemented by"},
		{name: "new function", from: "const", to: "func New() {}; const", want: added + "p.New: func()"},
		{name: "new internal field", from: "Host", to: "Host, Zone", want: added + "internal/scan.owner.Zone"},
		{name: "listed addition", from: "const", to: "func New() {}; const", listed: "# comment\np.New: func()\n"},
		{name: "stale addition", listed: "p.New: func()", want: "delete these:\n\tp.New"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			lists := files{"api-v1.txt": "p.Open: func() (*p.Lock)", "api-added.txt": tt.listed}.write(t, "lists")
			err := check(lists, second.write(t, "current", tt.from, tt.to), releases)
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}
