package lua

import "math"

// Table is a Lua table. Keys 1..n are kept apart; the others keep the order
// in which they were set, which is the order of pairs (Lua promises none).
type Table struct {
	arr    []Value // may have nils inside, as in Lua
	fields []field
	index  map[tableKey]int // position in fields, once there are many
	meta   *Table
	fixed  bool // a library: may not be modified
}

type field struct{ key, val Value }

// tableKey is a Value that Go can hash.
type tableKey struct {
	kind Kind
	num  float64
	str  string
	tab  *Table
	fn   *Func
}

func (v *Value) key() tableKey {
	return tableKey{kind: v.Kind, num: v.Num, str: string(v.Str), tab: v.Table, fn: v.Func}
}

// fewFields is how many fields are searched one by one.
const fewFields = 8

// What a table costs of a run's memory.
const (
	costTable = 96
	costItem  = 56
	costField = 160
)

// get returns what is at key, nil if nothing is. key must be known.
func (t *Table) get(key *Value) Value {
	if i, ok := t.slot(key); ok {
		return t.arr[i]
	}
	if i := t.find(key); i >= 0 {
		return t.fields[i].val
	}
	return Value{}
}

// item is t[i], without metamethods.
func (t *Table) item(i int) Value {
	key := Num(float64(i))
	return t.get(&key)
}

// slot is the position in arr that key names, if there is one.
func (t *Table) slot(key *Value) (int, bool) {
	if key.Kind != KindNumber || key.Num < 1 || key.Num > float64(len(t.arr)) || key.Num != math.Trunc(key.Num) {
		return 0, false
	}
	return int(key.Num) - 1, true
}

// find is the position of key in fields, -1 if it has none.
func (t *Table) find(key *Value) int {
	if t.index != nil {
		if i, ok := t.index[key.key()]; ok {
			return i
		}
		return -1
	}
	for i := range t.fields {
		if rawEqual(&t.fields[i].key, key) {
			return i
		}
	}
	return -1
}

// Field is get for a key that is a string.
func (t *Table) Field(name string) Value {
	key := Str([]byte(name))
	return t.get(&key)
}

// Set stores val at key, which is known, not nil and not NaN.
func (t *Table) Set(m *Machine, key, val Value) error {
	if i, ok := t.slot(&key); ok {
		t.arr[i] = val
		return nil
	}
	if val.Kind != KindNil && key.Kind == KindNumber && key.Num == float64(len(t.arr)+1) {
		return t.Push(m, val)
	}
	if i := t.find(&key); i >= 0 {
		t.fields[i].val = val
		return nil
	}
	if val.Kind == KindNil {
		return nil
	}
	if err := m.Charge(costField + len(key.Str)); err != nil {
		return err
	}
	t.addField(key, val)
	return nil
}

// Push appends an item, and the fields that then follow it without a gap.
func (t *Table) Push(m *Machine, val Value) error {
	for {
		if err := m.Charge(costItem); err != nil {
			return err
		}
		t.arr = append(t.arr, val)
		if len(t.fields) == 0 {
			return nil
		}
		next := Num(float64(len(t.arr) + 1))
		i := t.find(&next)
		if i < 0 || t.fields[i].val.Kind == KindNil {
			return nil
		}
		val = t.fields[i].val
		t.fields[i].val = Value{}
	}
}

// setItems stores the items of a constructor, nils too.
func (t *Table) setItems(items []Value) {
	for i, v := range items {
		if i < len(t.arr) {
			t.arr[i] = v
			continue
		}
		t.arr = append(t.arr, v)
		key := Num(float64(i + 1))
		if at := t.find(&key); at >= 0 {
			t.fields[at].val = Value{}
		}
	}
}

func (t *Table) addField(key, val Value) {
	t.fields = append(t.fields, field{key, val})
	switch {
	case t.index != nil:
		t.index[key.key()] = len(t.fields) - 1
	case len(t.fields) > fewFields:
		t.index = make(map[tableKey]int, 2*fewFields)
		for i := range t.fields {
			t.index[t.fields[i].key.key()] = i
		}
	}
}

// Items are the values at 1, 2, … up to the first nil.
func (t *Table) Items() []Value {
	for i := range t.arr {
		if t.arr[i].Kind == KindNil {
			return t.arr[:i]
		}
	}
	return t.arr
}

// length is Lua's # operator: any n where item n is there and n+1 is not, found
// the way Lua 5.1 does.
func (t *Table) length() int {
	n := len(t.arr)
	if n == 0 || t.arr[n-1].Kind != KindNil {
		return n
	}
	low, high := 0, n
	for high-low > 1 {
		if mid := (low + high) / 2; t.arr[mid-1].Kind == KindNil {
			high = mid
		} else {
			low = mid
		}
	}
	return low
}

// position is where key stands in the order of pairs, counted from 1; 0 if it
// is not in the table.
func (t *Table) position(key *Value) int {
	if i, ok := t.slot(key); ok {
		return i + 1
	}
	if i := t.find(key); i >= 0 {
		return len(t.arr) + i + 1
	}
	return 0
}

// after returns the first pair behind a position, the position of that pair,
// and false if there is none.
func (t *Table) after(from int) (k, v Value, at int, ok bool) {
	for i := from; i < len(t.arr); i++ {
		if t.arr[i].Kind != KindNil {
			return Num(float64(i + 1)), t.arr[i], i + 1, true
		}
	}
	for i := max(from-len(t.arr), 0); i < len(t.fields); i++ {
		if f := &t.fields[i]; f.val.Kind != KindNil {
			return f.key, f.val, len(t.arr) + i + 1, true
		}
	}
	return Value{}, Value{}, len(t.arr) + len(t.fields), false
}

// All yields every pair, in the order of pairs. It counts no steps.
func (t *Table) All(yield func(key, val Value) bool) {
	for key, val, at, ok := t.after(0); ok && yield(key, val); {
		key, val, at, ok = t.after(at)
	}
}

// EachPair calls f with every pair, in the order of pairs.
func (m *Machine) EachPair(t *Table, f func(key, val *Value) error) error {
	for at := 0; ; {
		key, val, next, ok := t.after(at)
		if err := m.Step(1 + (next-at)/16); err != nil || !ok {
			return err
		}
		if val.Kind == KindOutside {
			return m.outside(string(val.Str))
		}
		at = next
		if err := f(&key, &val); err != nil {
			return err
		}
	}
}

// reset empties a table that is used again, and drops what it refers to.
func (t *Table) reset() {
	const keep = 64
	clear(t.arr)
	clear(t.fields)
	t.arr, t.fields, t.index, t.meta = t.arr[:0], t.fields[:0], nil, nil
	if cap(t.arr) > keep {
		t.arr = nil
	}
	if cap(t.fields) > keep {
		t.fields = nil
	}
}
