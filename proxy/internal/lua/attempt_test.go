package lua

import "testing"

// A builtin continues after its first error, so it must not index arguments that are missing.
func TestBuiltinsRejectMissingArguments(t *testing.T) {
	m := NewMachine(nil)
	for _, library := range []*Table{Globals(nil, ""), stringLib, tableLibrary(), mathLibrary(), bitLibrary(), JSONLibrary(), MessagePackLibrary(), StructLibrary()} {
		for key, v := range library.All {
			name := string(key.Str)
			if v.Kind != KindFunction || name == "char" || name == "random" { // these need none
				continue
			}
			m.Start()
			if err := m.call(v.Func, 0); err != ErrThrown {
				t.Errorf("%s(): got %v, want a script error", name, err)
			}
		}
	}
}
