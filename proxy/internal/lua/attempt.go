package lua

// attempt keeps the first error of a builtin, so that one check can follow several actions.
// After an error, its methods do nothing and return zero values.
type attempt struct {
	m   *Machine
	err error
}

func (a *attempt) step(n int) bool {
	if a.err == nil {
		a.err = a.m.Step(n)
	}
	return a.err == nil
}

func (a *attempt) make(bytes int) bool {
	if a.err == nil {
		a.err = a.m.Make(bytes)
	}
	return a.err == nil
}

func (a *attempt) newTable() (t *Table) {
	if a.err == nil {
		t, a.err = a.m.NewTable()
	}
	return t
}

func (a *attempt) setItem(t *Table, i int, v Value) {
	if key := Num(float64(i)); a.err == nil {
		a.err = a.m.setField(t, &key, v, a.m.frame.line)
	}
}

func (a *attempt) eachPair(t *Table, f func(key, val *Value)) {
	if a.err == nil {
		a.err = a.m.EachPair(t, func(key, val *Value) error {
			f(key, val)
			return a.err
		})
	}
}

func (a *attempt) throwf(format string, args ...any) {
	if a.err == nil {
		a.err = a.m.throwf(format, args...)
	}
}
