package lua

// globalsExpr is _G: a read-only table of all globals. Each machine has its own, because it
// includes KEYS and ARGV.
type globalsExpr struct{ shared *Table }

const missingGlobal = "Script attempted to access nonexistent global variable '%s'"

// globalsMeta makes it an error to read a global that does not exist.
var globalsMeta = Library(map[string]Value{"__index": Builtin(readMissingGlobal)}, "", "")

func readMissingGlobal(m *Machine, args []Value) (Value, error) {
	if len(args) == 2 && args[1].Unknown() {
		return Value{}, m.Needs(&args[1])
	}
	if len(args) != 2 || !joins(&args[1]) {
		return Value{}, m.throwf("Second argument to luaProtectedTableError must be a string or number")
	}
	name, _ := args[1].Text()
	if err := m.Make(len(name)); err != nil {
		return Value{}, err
	}
	return Value{}, m.throwf(missingGlobal, name)
}

func (e *globalsExpr) eval(m *Machine) (Value, error) {
	if m.globals == nil {
		t := &Table{fixed: true, meta: globalsMeta}
		for _, f := range e.shared.fields {
			t.addField(f.key, f.val)
		}
		t.addField(Str([]byte("KEYS")), Tab(&m.keys))
		t.addField(Str([]byte("ARGV")), Tab(&m.argv))
		t.addField(Str([]byte("_G")), Tab(t))
		m.globals = t
	}
	return Tab(m.globals), nil
}
